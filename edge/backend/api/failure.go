package api

import (
	"context"
	"errors"
	"fmt"
	"net"

	clientv1 "hawser/proto/client/v1"
)

// Failure classifies the API errors that require an operator's attention if they persist.
// Invalid requests are not included, because the response already explains how to correct
// the request.
type Failure int

// Failure kinds.
const (
	FailureUnauthenticated Failure = iota // 401: the key is missing or unknown
	FailureForbidden                      // 403: the key or the channel's rule does not allow the call
	FailureOverloaded                     // 503: the limit on concurrent calls was reached
	FailureUnavailable                    // 503 or 504 from NATS or other nodes, or a timeout
	FailureInternal                       // 500: a bug in hawser
	FailureEvicted                        // a connection was closed to make room for a new connection
)

// caller identifies the origin of a call in failure reports.
type caller struct {
	method string
	source string // an IP address, or "NATS"
	key    *Key   // nil if the caller did not present a valid key
	// currentKey authenticates the request again, and returns nil if its key has been revoked. The
	// field is nil for a call over NATS.
	currentKey    func() *Key
	plainJSON     bool       // the request was decoded as plainJSON; set before the request starts
	viaGateway    bool       // the call was made to a Gateway
	admitted      bool       // the rate limit has admitted all messages of the call; see Call.AdmitMessages
	isPeeking     bool       // see Call.Peek
	subscribeData []byte     // see Call.Subscribe
	writer        Writer     // replaces the Broker and the States if it is not nil; see Server.Execute
	reads         *readClaim // nil for a simple publish request and for a Command, which cannot read
	// expired is closed when a simple publish request times out. It is nil for other calls, whose contexts
	// have a deadline.
	expired <-chan struct{}
}

type callerKey struct{}

func withCaller(ctx context.Context, c *caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// recordFailure reports the error of a call, or of one item in a call, if the error may
// require an operator's attention.
func (s *Server) recordFailure(c *caller, err error) {
	var kind Failure
	switch code := statusOf(err).GetCode(); {
	case err == errBusy:
		s.recorder.AppCallRejected(RejectedNodeLimit)
		kind = FailureOverloaded
	case err == errOverShare:
		s.recorder.AppCallRejected(RejectedShare)
		kind = FailureOverloaded
	case err == errNoMemory, err == errNoReadMemory:
		s.recorder.AppCallRejected(RejectedMemory)
		kind = FailureOverloaded
	case err == errTooManyAppends:
		s.recorder.AppCallRejected(RejectedAppendLimit)
		kind = FailureOverloaded
	case err == errDraining, err == errAborted: // expected, and the caller repeats the request
		return
	case errors.As(err, new(tenantError)):
		return
	case code == 401:
		kind = FailureUnauthenticated
	case code == 403:
		kind = FailureForbidden
	case code == 503, code == 504:
		kind = FailureUnavailable
	case code >= 500:
		kind = FailureInternal
	default:
		return
	}
	key := ""
	if c.key != nil {
		key = " with key " + c.key.Name
	}
	s.report(kind, fmt.Errorf("%s from %s%s: %w", c.method, c.source, key, err))
}

// recordItem records the result of one item in a Broadcast, Batch or Count call. It returns
// the item's error status, or nil if the item succeeded. Items are recorded separately
// because the call as a whole succeeds even if some of its items fail.
func (s *Server) recordItem(ctx context.Context, err error) *clientv1.Error {
	status := statusOf(err)
	if status != nil {
		s.recorder.AppItemFailed(int(status.GetCode()))
		s.recordFailure(ctx.Value(callerKey{}).(*caller), err)
	}
	return status
}

func (s *Server) recordEviction(reason Eviction, remote net.Addr) {
	s.recorder.AppConnectionEvicted(reason)
	host, _, _ := net.SplitHostPort(remote.String())
	s.report(FailureEvicted, fmt.Errorf(
		"closed an %s connection from %s because the limit of %d such connections was reached",
		reason, host, s.conns.limit))
}

// observeWrite passes the result of a publication or an update to the Observer, and returns err.
func (s *Server) observeWrite(method, tenant, channel string, at *clientv1.Position, err error) error {
	if s.observer != nil {
		s.observer.ObserveWrite(method, tenant, channel, at, statusOf(err))
	}
	return err
}
