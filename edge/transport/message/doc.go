// Package message turns the bytes of a client into messages for its Conn, and messages
// of the server into WebSocket frames. It is between edge/frame, which checks and writes
// frames, and the engines of edge, which own the sockets.
//
//   - Reader: the read side of one connection. Its socket is a Host.
//   - Inflows: gws, for the few messages that are fragmented or compressed.
//   - Peek: reads a connection's first message without taking it.
//   - Encoder: makes the server's frames.
//
// Each byte passes frame.Guard before it reaches gws or a Conn. Nothing here starts a
// goroutine, or reads or writes a socket.
//
// # Limits and their overflows
//
//	first message that a Peek reads     24 KiB               FirstOther
//	fragments of a message              1024                 close 1009 too_big
//	bytes read after a protocol error   MaxDiscardBytes      Take reports false
//	inflows kept for the next message   64                   more are made, and end after use
package message
