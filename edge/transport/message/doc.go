// Package message converts a client's bytes into messages, and the server's messages into
// WebSocket frames. It sits between package frame, which validates and builds frames, and
// the socket engines, which own the sockets.
//
//   - [Reader] parses the input of one connection and passes its messages to a [Conn].
//   - [Assemblers] uses the gws library to reassemble fragmented messages and to decompress
//     messages.
//   - [Peek] inspects a connection's first message without consuming it.
//   - [Encoder] builds the server's frames.
//
// Every byte is validated by a frame.Guard before it reaches gws or a Conn. This package
// does not perform I/O or run anything in the background.
//
// # Limits
//
//	resource                           limit            when the limit is reached
//	first message that Peek inspects   24 KiB           Peek returns FirstOther
//	fragments per message              1024             the connection closes with 1009 too_big
//	bytes read after a protocol error  MaxDiscardBytes  Reader.Feed returns false
//	idle assemblers                    64               extra assemblers are discarded after use
package message
