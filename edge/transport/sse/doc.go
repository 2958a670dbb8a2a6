// Package sse serves clients that do not use a WebSocket. The server's messages are
// the events of one long HTTP response, and each frame of the client is a request of its own.
// To an Engine, a stream is an ordinary connection: streamConn translates the frames.
//
// A stream that was opened by POST belongs to an SDK. It accepts commands that prove to be
// from its owner: see secret.go. A stream that was opened by GET accepts none. Its client, an
// EventSource or curl, understands only the status and the end of the response, so a follower
// does the work of an SDK for it.
//
// # Limits and their overflows
//
//	commands of one request       edge.max_message_bytes  413 too_big
//	time to send them             h2.ReadTimeout          408 body_timeout
//	time to hand them over        commandWait             503 busy
//	channels that a GET follows   maxFollowed             400 bad_request
//	events before the status      maxHeldBytes            the status is 200
//
// # Goroutines
//
// ServeHTTP uses the goroutine of the request until the stream ends. It waits for one more
// goroutine for each reply to the engine and for each subscription that waits for a retry.
package sse
