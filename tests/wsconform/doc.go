// Package wsconform tests a WebSocket server for conformance with RFC 6455.
//
// Suite runs the test cases of the Autobahn fuzzing client against any server that echoes
// text and binary messages. Autobahn requires Python 2, so this package reimplements the
// client in Go with the same case numbers, payloads and verdicts. Hostile lists malformed
// inputs that a server must reject with a documented close code.
//
// # Terms
//
//   - A Case uses one connection and defines the input and the expected response.
//   - OK means that the server follows RFC 6455. NON-STRICT means that its response is
//     tolerable but late or incomplete. FAILED means that it is wrong. INFORMATIONAL means
//     that RFC 6455 does not specify the behavior.
//   - A close is clean if both sides sent a close frame before the TCP connection ended.
//
// # Differences from Autobahn
//
// This package is stricter in two ways:
//
//   - A server that fails a connection without sending a close frame is NON-STRICT, because
//     RFC 6455 §7.1.7 says that it SHOULD send one. Autobahn rates this OK.
//   - Large echoes are compared byte by byte, not only by length.
//
// It is also weaker in two ways:
//
//   - Message sizes in 9.* are reduced to fit Suite.Limits. The report counts the affected
//     cases.
//   - 12.* and 13.* (permessage-deflate) send fewer messages, use generated content, and
//     require a server without context takeover. Groups 13.3 to 13.6 need other window
//     sizes and are reported as skipped.
//
// # Design
//
// The package has its own frame reader and writer, so that it does not share a misreading
// of the RFC with the server. The caller's Dial function performs the opening handshake,
// because the path, subprotocol and token depend on the server. Dial can call Handshake for
// this purpose.
//
// Each case writes on the caller's goroutine and reads on a readLoop goroutine, which
// peer.close waits for.
package wsconform
