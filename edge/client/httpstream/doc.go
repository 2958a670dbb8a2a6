// Package httpstream implements the HTTP streaming fallback for networks that block
// WebSockets. Server messages arrive as lines in one long-lived HTTP response, and each
// client message is sent as a separate request. See "Without WebSocket" in PROTOCOL.md.
//
// The package exposes a net.Conn that behaves like a connection to a WebSocket server, so
// the client uses the same code for both transports.
//
// Each connection runs two goroutines. One forwards server messages, and the other sends
// client commands. Close waits for both to exit.
package httpstream
