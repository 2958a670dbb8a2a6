package wsconform

import (
	"fmt"
	"slices"
)

// This file contains section 9 (limits and performance) and section 10 (automatic
// fragmentation) of the Autobahn test suite.

// roundTrips is the number of sequential messages in cases 9.7.* and 9.8.*.
const roundTrips = 1000

// limitCases returns cases 9.* for text and binary messages. They send large messages
// (whole, in fragments and in chunks) and long series of round trips.
func limitCases() []Case {
	var cases []Case
	for i, op := range []byte{text, bin} {
		cases = slices.Concat(cases,
			number(fmt.Sprintf("9.%d", 1+i), bigCases(op)),
			number(fmt.Sprintf("9.%d", 3+i), bigFragmentCases(op)),
			number(fmt.Sprintf("9.%d", 5+i), bigChopCases(op)),
			number(fmt.Sprintf("9.%d", 7+i), roundTripCases(op)))
	}
	slices.SortStableFunc(cases, func(a, b Case) int { return int(a.ID[2]) - int(b.ID[2]) })
	return cases
}

// bigCases returns cases 9.1.* or 9.2.*, which send large unfragmented messages.
func bigCases(op byte) []Case {
	var cases []Case
	for _, kib := range []int{64, 256, 1 << 10, 4 << 10, 8 << 10, 16 << 10} {
		cases = append(cases, echo(fmt.Sprintf("message of %d KiB", kib), op, kib<<10, 0))
	}
	return cases
}

// bigFragmentCases returns cases 9.3.* or 9.4.*, which send 4 MiB in fragments.
func bigFragmentCases(op byte) []Case {
	var cases []Case
	for size := 64; size <= 4<<20; size *= 4 {
		cases = append(cases, echoFragments(fmt.Sprintf("message of 4 MiB in fragments of %d bytes", size), op, 4<<20, size))
	}
	return cases
}

// echoFragments returns a case that sends n bytes in fragments of the given size. The
// message is reduced if it exceeds the server's limits.
func echoFragments(what string, op byte, n, size int) Case {
	return Case{What: what, script: func(l Limits) script {
		payload := filler(op, min(n, l.MaxMessageBytes, size*l.MaxFragments))
		var fragments []string
		for at := 0; at < len(payload); at += size {
			fragments = append(fragments, payload[at:min(at+size, len(payload))])
		}
		return script{steps: []step{send(fragmented(op, fragments))}, want: []event{{op: op, data: payload}}, reduced: len(payload) < n}
	}}
}

// bigChopCases returns cases 9.5.* or 9.6.*, which send 1 MiB in chunks.
func bigChopCases(op byte) []Case {
	var cases []Case
	for size := 64; size <= 2048; size *= 2 {
		cases = append(cases, echo(fmt.Sprintf("message of 1 MiB in chunks of %d bytes", size), op, 1<<20, size))
	}
	return cases
}

// roundTripCases returns cases 9.7.* or 9.8.*, which send many messages and wait for each
// echo.
func roundTripCases(op byte) []Case {
	var cases []Case
	for _, n := range []int{0, 16, 64, 256, 1024, 4096} {
		cases = append(cases, Case{What: fmt.Sprintf("%d round trips of %d bytes", roundTrips, n), script: func(l Limits) script {
			payload := filler(op, min(n, l.MaxMessageBytes))
			s := script{reduced: len(payload) < n}
			message := send(whole(op, payload))
			for i := range roundTrips {
				s.steps = append(s.steps, message, await(i+1))
				s.want = append(s.want, event{op: op, data: payload})
			}
			return s
		}})
	}
	return cases
}

// autoFragmentCases returns Autobahn cases 10.*, which test automatic fragmentation.
func autoFragmentCases() []Case {
	return number("10.1", []Case{echoFragments("message of 64 KiB in fragments of 1300 bytes", text, 64<<10, 1300)})
}
