package wsconform

import (
	"fmt"
	"slices"
	"strings"
)

// This file contains section 7 of the Autobahn test suite, close handling. Autobahn does
// not define 7.2, 7.4, 7.6, 7.8, 7.10 or 7.11.

// closeCases returns Autobahn cases 7.*, which test the closing handshake.
func closeCases() []Case {
	return slices.Concat(
		number("7.1", afterCloseCases()),
		number("7.3", closeLengthCases()),
		number("7.5", []Case{failed("close with invalid UTF-8 in the reason", []int{1002, 1007}, closing(1000, kosme+surrogate+edited))}),
		number("7.7", validCodeCases()),
		number("7.9", invalidCodeCases()),
		number("7.13", undefinedCodeCases()))
}

// closed returns a test case in which the client closes the connection cleanly. The server
// must reply with one of the given close codes and ignore any later frames.
func closed(what string, codes []int, frames ...[]byte) Case {
	return Case{What: what, script: fixed(script{steps: []step{send(frames...)}, ending: closeSent, codes: codes})}
}

// failed returns a case that sends an invalid close frame.
func failed(what string, codes []int, frame []byte) Case {
	return Case{What: what, script: fixed(script{steps: []step{send(frame)}, ending: mustFail, codes: codes})}
}

// afterCloseCases returns cases 7.1.*, which check that frames after a close frame are
// ignored.
func afterCloseCases() []Case {
	normal, bye := []int{1000}, closing(1000, "")
	return []Case{
		{What: "message, then close", script: fixed(script{
			steps: []step{send(whole(text, "Hello World!"))}, want: []event{{op: text, data: "Hello World!"}}})},
		closed("two close frames", normal, bye, whole(clos, "")),
		closed("ping after close", normal, bye, whole(ping, "")),
		closed("text after close", normal, bye, whole(text, "Hello World!")),
		closed("close inside a message, then its last fragment", normal, part(text, "fragment1"), bye, whole(cont, "fragment2")),
		{What: "large message, small message, close and ping in one write", script: func(l Limits) script {
			const size = 256 << 10
			n := min(size, l.MaxMessageBytes)
			return script{
				steps:  []step{send(whole(text, strings.Repeat("BAsd7&jh23", n/10+1)[:n]), whole(text, "Hello World!"), bye, whole(ping, ""))},
				ending: undefined, reduced: n < size,
			}
		}},
	}
}

// closeLengthCases returns cases 7.3.*, which vary the length of the close payload.
func closeLengthCases() []Case {
	normal := []int{1000}
	return []Case{
		closed("empty close", normal, whole(clos, "")),
		failed("close with a truncated code", protocolError, whole(clos, "a")),
		closed("close with a code", normal, closing(1000, "")),
		closed("close with a code and a reason", normal, closing(1000, "Hello World!")),
		closed("close with the longest reason", normal, closing(1000, strings.Repeat("*", 123))),
		failed("close with an oversized reason", protocolError, closing(1000, strings.Repeat("*", 124))),
	}
}

// validCodeCases returns cases 7.7.*, which send valid close codes. The server must reply
// with 1000 or the code that it received.
func validCodeCases() []Case {
	var cases []Case
	for _, code := range []int{1000, 1001, 1002, 1003, 1007, 1008, 1009, 1010, 1011, 3000, 3999, 4000, 4999} {
		cases = append(cases, closed(fmt.Sprintf("close %d", code), []int{1000, code}, closing(code, "")))
	}
	return cases
}

// invalidCodeCases returns cases 7.9.*, which send invalid close codes.
func invalidCodeCases() []Case {
	var cases []Case
	for _, code := range []int{0, 999, 1004, 1005, 1006, 1016, 1100, 2000, 2999} {
		cases = append(cases, failed(fmt.Sprintf("close %d", code), protocolError, closing(code, "")))
	}
	return cases
}

// undefinedCodeCases returns cases 7.13.*, which use codes that RFC 6455 §7.4.2 does not
// define.
func undefinedCodeCases() []Case {
	var cases []Case
	for _, code := range []int{5000, 65535} {
		cases = append(cases, Case{What: fmt.Sprintf("close %d", code), script: fixed(script{
			steps: []step{send(closing(code, ""))}, ending: undefined})})
	}
	return cases
}
