package wsconform

import (
	"fmt"
	"net"
	"slices"
	"time"
)

// Behaviour is the verdict for one conformance test case.
type Behaviour string

// The verdicts are described in the package comment.
const (
	OK            Behaviour = "OK"
	NonStrict     Behaviour = "NON-STRICT"
	Failed        Behaviour = "FAILED"
	Informational Behaviour = "INFORMATIONAL"
	Skipped       Behaviour = "SKIPPED"
)

// Case is one conformance test.
type Case struct {
	ID   string // Autobahn case number
	What string // description of the case
	Skip string // reason for skipping the case, if any

	offer  string // WebSocket extension to offer in the handshake, if any
	script func(Limits) script
}

// Result holds the verdict for a test case and the reason for that verdict.
type Result struct {
	Case      Case
	Behaviour Behaviour
	Reason    string
	Reduced   bool // true if message sizes were reduced to fit the server's limits
}

// script holds the steps of a test case and the response expected from the server.
type script struct {
	steps   []step
	want    []event // the exact messages and control frames expected before the close frame
	lax     bool    // if true, a server that sends none of them is rated NON-STRICT instead of FAILED
	ending  ending
	codes   []int // acceptable close codes
	reduced bool
}

// ending specifies how a connection is expected to close.
type ending uint8

const (
	weClose   ending = iota // the client closes the connection after the expected responses; the server must reply with code 1000
	closeSent               // one of the steps sends a close frame; the server must reply with an acceptable code
	mustFail                // the server must close the connection with one of the acceptable error codes
	undefined               // the connection may close in any way
)

// step is one action that the client performs in a test case.
type step func(*attempt)

// attempt holds the state of a running test case.
type attempt struct {
	p       *peer
	waits   waits
	late    bool   // true if the server rejected invalid input later than it should have
	failure string // why the test case failed before completing its steps, if it did
}

// waits holds the timeouts of a Suite.
type waits struct {
	patience time.Duration // how long to wait for a required response
	failFast time.Duration // how long to wait for the server to reject input that it should reject immediately
	quiet    time.Duration // period during which the server must not send anything
}

// send returns a step that sends all of the byte slices in a single write.
func send(parts ...[]byte) step {
	b := slices.Concat(parts...)
	return func(a *attempt) { a.p.write(b, a.waits.patience) }
}

// sendEach returns a step that writes each frame separately.
func sendEach(frames ...[]byte) step {
	return func(a *attempt) {
		for _, f := range frames {
			a.p.write(f, a.waits.patience)
		}
	}
}

// chop returns a step that writes the given data in chunks of n bytes.
func chop(n int, parts ...[]byte) step {
	b := slices.Concat(parts...)
	return func(a *attempt) {
		for piece := range slices.Chunk(b, n) {
			a.p.write(piece, a.waits.patience)
		}
	}
}

// await returns a step that waits until a total of n messages or control frames have
// arrived.
func await(n int) step {
	return func(a *attempt) {
		if !a.p.wait(a.waits.patience, func(got []event, ended bool) bool { return len(got) >= n || ended }) {
			a.failure = fmt.Sprintf("response %d did not arrive within %v", n, a.waits.patience)
		}
	}
}

// stillOpen checks that the connection stays open and that the server does not send
// anything.
func stillOpen(a *attempt) {
	if a.p.wait(a.waits.quiet, func(got []event, ended bool) bool { return len(got) > 0 || ended }) {
		a.failure = "the server rejected a prefix that could still become valid"
	}
}

// failsNow checks that the server closes the connection with an error without waiting for
// further input.
func failsNow(a *attempt) {
	if !a.p.wait(a.waits.failFast, closedOrEnded) {
		a.late = true
	}
}

// closedOrEnded reports whether the server has sent a close frame or closed the connection.
func closedOrEnded(got []event, ended bool) bool { return ended || closeIndex(got) >= 0 }

// closeIndex returns the index of the first close frame, or -1 if there is none.
func closeIndex(got []event) int {
	return slices.IndexFunc(got, func(e event) bool { return e.op == clos })
}

// play runs the test case's steps on a new connection. If the "deflated" parameter is true,
// the server may compress its messages.
func (s script) play(conn net.Conn, deflated bool, w waits) (Behaviour, string) {
	a := &attempt{p: newPeer(conn, deflated), waits: w}
	defer a.p.close()
	for _, do := range s.steps {
		if do(a); a.failure != "" {
			return Failed, a.failure
		}
	}
	ended := s.finish(a)
	return s.evaluate(a.p.events(), ended, a.late)
}

// finish completes the closing handshake and reports whether the server closed the TCP
// connection.
func (s script) finish(a *attempt) bool {
	a.p.closeSent = s.ending == closeSent
	if s.ending == weClose {
		a.p.wait(a.waits.patience, func(got []event, ended bool) bool { return ended || len(got) >= len(s.want) })
		a.p.write(closing(1000, ""), a.waits.patience)
		a.p.closeSent = true
	}
	a.p.wait(a.waits.patience, closedOrEnded)
	if !a.p.closeSent { // the server may be waiting for a close frame, RFC 6455 §7.1.1
		a.p.write(closing(1000, ""), a.waits.patience)
	}
	return a.p.wait(a.waits.patience, func(_ []event, ended bool) bool { return ended })
}

// evaluate compares the messages and control frames received from the server with those
// expected.
func (s script) evaluate(got []event, ended, late bool) (Behaviour, string) {
	end := event{}
	if i := closeIndex(got); i >= 0 {
		end = got[i]
		if i+1 < len(got) {
			return Failed, fmt.Sprintf("received %v after the close frame", got[i+1])
		}
		got = got[:i]
	}
	if s.ending == undefined {
		if !ended {
			return Failed, "the connection did not close"
		}
		return Informational, fmt.Sprintf("%d messages, then %v", len(got), end)
	}
	nothing := s.lax && len(got) == 0
	if !slices.Equal(got, s.want) && !nothing {
		return Failed, fmt.Sprintf("got %v, want %v", got, s.want)
	}
	if b, why := s.evaluateClose(end); b != OK {
		return b, why
	}
	switch {
	case !ended:
		return NonStrict, "the server did not close the TCP connection (RFC 6455 §7.1.1)"
	case nothing:
		return NonStrict, "valid messages before the invalid frame were not echoed"
	case late:
		return NonStrict, "the server failed the connection at the end of the message instead of at the first invalid byte"
	}
	return OK, ""
}

// evaluateClose checks the server's close frame. A zero event indicates that no close frame
// was received.
func (s script) evaluateClose(end event) (Behaviour, string) {
	codes := s.codes
	if s.ending == weClose {
		codes = []int{1000}
	}
	clean := s.ending != mustFail
	switch {
	case end.op != clos && clean:
		return Failed, "the server did not send the close frame that a clean closing handshake requires"
	case end.op != clos:
		return NonStrict, "the server dropped the connection without a close frame (RFC 6455 §7.1.7)"
	case end.code == noCode && !clean:
		return NonStrict, "the server sent a close frame without a code"
	case end.code != noCode && !slices.Contains(codes, end.code):
		return Failed, fmt.Sprintf("got %v, want one of the codes %v", end, codes)
	}
	return OK, ""
}
