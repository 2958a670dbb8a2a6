package machine

import (
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// End describes why an attempt failed or its connection ended.
type End struct {
	Code        cause.Code    // a code listed in cause.All
	Advice      cause.Advice  // whether and how to reconnect
	RetryAfter  time.Duration // minimum delay requested by the server
	URL         string        // redirect URL from the server; empty to use the configured URLs
	Unanswered  bool          // the connect command was sent, but its outcome is unknown
	Unreachable bool          // the attempt could not open a TCP connection
	Worked      bool          // the client had been connected long enough for a cut to reset the backoff

	// These fields apply when an attempt fails and the client has several URLs.
	MoreURLs bool          // more URLs remain, so the next attempt starts without a backoff delay
	Spent    time.Duration // duration of the attempt, which counts toward the backoff delay
}

// tokenReason returns why a new token is needed after an End with the advice cause.Token.
func (e End) tokenReason() TokenReason {
	if e.Code == cause.TokenExpired {
		return TokenExpired
	}
	return TokenRejected
}

// EndOf returns the End for a close code, based on cause.All. An unknown code may come
// from a newer server or a proxy, so it is treated as PeerLost and the client retries. The
// same applies to ClientGone, which hawser never sends to clients.
func EndOf(code cause.Code) End {
	row := cause.Of(code)
	if row.Code != code || code == cause.ClientGone {
		row = cause.Of(cause.PeerLost)
	}
	return End{Code: row.Code, Advice: row.Advice}
}

// Announced converts the server's disconnect message to an End. That message contains more
// detail than the close code that follows it.
func Announced(m *clientv1.Disconnect) End {
	e := EndOf(cause.Code(m.Code))
	e.RetryAfter, e.URL = time.Duration(m.RetryAfterMs)*time.Millisecond, m.Url
	switch {
	case !m.Reconnect:
		e.Advice = cause.Stop
	case e.Advice == cause.Stop:
		e.Advice = cause.Retry
	}
	return e
}
