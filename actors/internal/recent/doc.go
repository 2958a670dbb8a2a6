// Package recent caches the latest publications of channels with history, so that most
// reconnecting clients can recover from memory. The caller supplies all times as
// millisecond counts, which may wrap around.
//
// # Terms
//
//   - A Tail holds a channel's current position on this node and its hot buffer.
//   - The hot buffer holds the channel's most recent publications.
//   - An Item is a publication or a loss of publications. Each item has a serial number,
//     which keeps increasing when the channel's epoch changes.
//   - A Mark records which in-flight items a new subscriber has already received.
package recent
