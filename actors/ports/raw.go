package ports

import (
	"context"
	"time"

	"hawser/actors/session"
	"hawser/proto/cause"
)

// RawDialect is a Dialect for an application's own protocol. It forwards the client's messages
// instead of translating them, and its clients receive bare payloads. Its clients present ordinary
// tokens, so Verify is not called. None of its methods may block.
type RawDialect interface {
	Dialect
	// NewLink replaces NewTranslator.
	NewLink(approved Identity, path string) Translator
	// Path returns the path that was passed to NewLink.
	Path(c RawConn) string
	// Receive replaces Translator.FromClient. It must not retain payload.
	Receive(c RawConn, text bool, payload []byte)
	// IsFull reports whether the node must stop reading from the client.
	IsFull(c RawConn) bool
	// IsCalling reports whether the backend is handling one of the client's messages.
	IsCalling(c RawConn) bool
	// Waiting reports whether the backend has yet to handle some of the client's messages, and whether the
	// last call for the first of them has failed. After the socket has closed, the connection's actor
	// checks this after each function from RawConn.Post.
	Waiting(c RawConn) (hasMessages, isFailing bool)
	// Review is called in the connection's actor after the login, after an import, and by System.ReviewRaw.
	Review(c RawConn)
	// Ending is called in the connection's actor before the session ends.
	Ending(c RawConn)
	// Timers returns the current settings of the connection's path.
	Timers(c RawConn) RawTimers
	// ExplainClose supplies the close frame for a cause.Kicked that is about to follow.
	ExplainClose(c RawConn, f Farewell)
}

// RawTimers holds the durations of a raw path. A zero value disables the timer.
type RawTimers struct {
	Heartbeat time.Duration // between calls to Translator.Heartbeat
	Login     time.Duration // from the handshake until the connection must have a user
}

// RawConn is the connection of a RawDialect. It remains usable after the socket has closed.
type RawConn interface {
	Tenant() string
	// Link returns the result of NewLink or RestoreTranslator.
	Link() Translator
	// ResumeReading must be called when RawDialect.IsFull has become false.
	ResumeReading()
	// Kick closes the connection.
	Kick(code cause.Code, retryAfter time.Duration)
	// Answer responds to a message that does not go to the backend, and charges the message to the
	// rate limits like a ping. An empty reply is not sent. Only RawDialect.Receive may call it.
	Answer(messageBytes int, reply []byte)
	// Change subscribes to a channel or unsubscribes from it, and waits. It returns false if the
	// attempt should be repeated. A subscription that can never start closes the connection.
	Change(ctx context.Context, channel string, subscribe bool) bool
	// Backlog returns the number of bytes that the client must read before the next call of Reply.
	Backlog() int
	// Post runs f in the connection's actor. A handover carries either all of f's effects or none.
	// The remaining methods may be called only in the actor.
	Post(f func())

	// Sender describes the client. The result is incomplete once the session has ended.
	Sender() RawSender
	// Admit decides whether a message may be sent to the backend, and charges it to the rate limits
	// unless it is a repeat. If wait is not 0, the caller must ask again after that time. If ok is
	// false, the connection's messages must be discarded.
	Admit(bytes int, isRepeat bool) (wait time.Duration, ok bool)
	// SignIn gives an anonymous connection its user. The error is temporary if the user's permissions
	// have changed since the given RawSender.Epoch. An epoch of 0 skips that check.
	SignIn(user string, epoch uint64) error
	// ExpireAfter replaces the time at which the login expires. The login is then no longer renewed.
	ExpireAfter(lifetime time.Duration)
	// Reply sends the messages of one response to the client, even if they exceed the outbox limit.
	Reply(messages []session.RawMessage)
	// Report records a failed message for "hawser session get", for live traces and for the log.
	Report(err error)
	// Close is like Kick, but takes effect before it returns.
	Close(code cause.Code)
}

// RawSender identifies the client of a raw connection.
type RawSender struct {
	User, Session, Path string
	Claims              []byte // the claims that are passed to the backend
	Epoch               uint64 // see RawConn.SignIn; set only for an anonymous client
}

// ReadResumer is a Transport that stops reading while Conn.IsReadPaused is true.
type ReadResumer interface {
	// ResumeReading makes the transport check that condition again. It does not block.
	ResumeReading()
}
