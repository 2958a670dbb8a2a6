// Package wsclient provides WebSocket clients that a test drives one message at a time. They never
// reconnect, and they use neither an SDK nor hawser's codec, so that they can detect bugs in both.
// Package subscriber has the clients that run on their own.
//
//   - A [Raw] speaks hawser's JSON protocol. Its caller controls every byte, and can send half a
//     handshake or half a frame, or leave a ping unanswered.
//   - A [Socket] exchanges the messages of any protocol through a third-party WebSocket library.
//   - A [Transcript] collects the lines that a client has received.
//
// # Goroutines
//
// A client reads, and responds to pings, only during a call. The exception is [Socket.Listen], whose
// stop function waits for its goroutine.
package wsclient
