// Package index defines the contents of the history index, which records the sequence numbers that
// each channel has had. A history stream forgets a channel when its publications are removed. The
// index still shows whether a client at an old position has missed one of them.
//
// # Terms
//
//   - A key is the hash of a channel's subject. The index stores no names and no payloads.
//   - A span is a range of sequence numbers in which a channel may have had messages.
//   - A bucket holds the spans of one in Buckets channels, and is stored as one message.
//   - The head of a stream's index states which sequence numbers the buckets cover.
//   - A tally holds the messages that the leader node has seen but has not added to the buckets.
//
// Every limit is enforced by widening spans. A loss of precision can therefore cause a needless
// report of a gap, but it cannot hide one.
//
// The package performs no I/O and starts no goroutines. Package history stores and reads the index.
package index
