// Package recent caches the latest publications of channels with history, so that most
// reconnecting clients can recover from memory. The caller supplies all times as
// millisecond counts, which may wrap around.
//
// # Terms
//
//   - A Tail holds a channel's hot buffer and this node's current position in the channel.
//   - The hot buffer holds the channel's most recent publications.
//   - An Item is either a publication or a notice that publications were lost. Each item
//     has a serial number, which keeps increasing even when the channel's epoch changes.
//   - A Mark records which in-flight items a new subscriber has already received.
package recent
