// Package recent has what a node remembers of its channels' last publications, so that
// most clients that come back are served from memory. Times are the caller's, in
// milliseconds that may wrap.
//
// # Vocabulary
//
// Tail: the end of a channel with history as this node knows it. Hot buffer: its last
// publications, in memory. Turn: numbers what happened to a channel, publications and
// losses. Mark: what a listener has of what is still on its way. Pace: the publications
// of a channel by time.
package recent
