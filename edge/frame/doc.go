// Package frame implements WebSocket framing (RFC 6455) on byte slices. It builds frames,
// parses frame headers and validates frame streams. The socket engines, the Go SDK and the
// benchmark tool all use it, so they interpret the RFC in the same way.
//
// # Terms
//
//   - A frame consists of a header and a payload.
//   - A message is either a single data frame or a sequence of fragments that ends with the
//     FIN bit. Control frames are never part of a message.
//   - A [Guard] validates one direction of a connection before the bytes reach a parser.
//     Its [Role] is the side of the connection that it protects.
//   - A [Violation] describes a protocol error as a close code and a reason.
//
// # Why a Guard is needed
//
// Behind a Guard, the WebSocket library sees only input that conforms to RFC 6455 and to
// the configured limits. On its own, gws allocates memory as soon as a header announces a
// length. It also detects invalid UTF-8 only at the end of a message (Autobahn 6.4). The
// tests in tests/wsconform run the Autobahn cases against gws behind a Guard, and all of
// them pass in strict mode.
//
// # Concurrency
//
// A Guard must be used by only one goroutine at a time. The rest of the package is
// stateless.
//
// # What a Guard does not do
//
//   - It does not modify, copy or retain the bytes that it checks.
//   - It does not decompress. Limits apply to the compressed size, and the caller must
//     validate the UTF-8 of decompressed text.
//   - It does not limit rates. Any number of pings is valid framing, so the caller must
//     count them.
package frame
