package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// Publication is a message published to a channel. The handler may retain or modify Data.
type Publication struct {
	Channel string
	Seq     uint64 // offset in the channel's history; 0 for a channel without history
	Data    []byte
	// Sender identifies the publishing client, based on its verified token. It is nil if
	// the backend published the message. It is also nil unless the channel rule enables the
	// "sender" option.
	Sender *Sender
	// Traceparent identifies the publisher's span if the trace is sampled. To continue the
	// trace, use trace.With(ctx, Traceparent) from package hawser/proto/trace.
	Traceparent string
	// Tags contains the tags that the publisher set for filtering. It is nil if the
	// publication does not have tags.
	Tags map[string]string
	// Tracestate is the W3C tracestate that accompanies Traceparent. To continue the trace
	// with both, use trace.With(ctx, trace.Join(Traceparent, Tracestate)).
	Tracestate string
	// Event is the event name that the publisher set, if any.
	Event string
	// Time is when the publication was stored or, on a channel without history, when the node
	// received it.
	Time time.Time
}

// Resubscribed reports that a subscription was restored after an interruption.
type Resubscribed struct {
	Channel string
	// Recovered is true if all publications sent during the interruption will be delivered.
	// If it is false, some may be missing, and the Recover callback is called next.
	Recovered bool
}

// Handler receives the publications of a channel, one at a time and in order. The context
// is canceled by Client.Close, once the unfinished commands have ended.
type Handler func(ctx context.Context, p Publication)

// Subscription is a subscription to one channel. It survives reconnects, and lasts until
// Unsubscribe is called, the server ends it or the client is closed.
type Subscription struct {
	// These fields do not change after Subscribe returns.
	client   *Client
	channel  string
	handler  Handler                                  // accessed only by the dispatch goroutine if it comes from Config.Accept
	recover  func(ctx context.Context, gap Gap) error // may be nil
	onJoin   func(ctx context.Context, m Member)      // onJoin, onLeave and onChange may be nil
	onLeave  func(ctx context.Context, m Member)
	onChange func(ctx context.Context, m Member)
	state    *SharedState          // nil unless the subscription is for a state channel
	history  int                   // value of SubscriptionConfig.History
	latest   bool                  // value of SubscriptionConfig.Latest
	filter   []*clientv1.Condition // compiled from SubscriptionConfig.Filter
	ready    chan struct{}         // closed when the server first accepts the subscription
	done     chan struct{}         // closed when the subscription ends
	left     chan struct{}         // closed once the subscription no longer exists on the server

	// Guarded by client.mu.
	grant            string      // the server's authorization (grant) for a subscription that the backend created; otherwise empty
	permit           permit      // the subscription token, if any
	memberData       string      // the latest member data that the application has set
	isDuplicate      bool        // the server still had an earlier subscription when it received the subscribe command
	sentMember       *sentMember // member data sent since the last subscribe command; may be nil
	truncated        bool        // value of HistoryResult.Truncated
	source           *socket     // socket that delivers the publications, or nil
	broken           bool        // delivery was interrupted, so publications may be missing
	read             *Position   // position of the last publication that is queued or in the backlog; nil for a channel without history
	past             *backfill   // past publications that have not been delivered yet; may be nil
	backlog          *backlog    // publications that were dropped because the handler is too slow; may be nil
	queued           allowance   // waiting publications and gaps
	memberEvents     allowance
	notices          notices           // waiting calls to OnResubscribed
	reportedMembers  map[string]Member // while member events are merged, the members before those events; otherwise nil
	found            int               // number of past publications delivered
	handled          *Position         // position of the last publication passed to the handler
	stuck            *Position         // the subscription's position when the last oversized message arrived
	skip             bool              // an oversized message arrived again, so resubscribe without a position to skip it
	granted          bool              // the server has accepted the subscription, and the "ready" channel is closed
	requestedAt      time.Time         // when the subscription was first requested
	refusal          *Error            // the most recent temporary rejection
	members          map[string]Member // members reported to the application, by session ID
	presenceDisabled bool              // the channel has presence disabled, and the client has logged a warning
	watched          bool              // Done was called, so the application will notice when the subscription ends
	ended            bool              // the subscription has ended, and the "done" channel is closed
	err              error             // reason the subscription ended; nil after Unsubscribe
}

// phase is the status of a subscription on one connection.
type phase uint8

const (
	idle   phase = iota // not requested yet
	paging              // waiting for a page of past publications or for a subscription token
	asked               // waiting for the response to the subscribe command
	live                // accepted by the server
	rests               // rejected temporarily; will be retried after a backoff
)

// isPending reports whether the subscription is waiting for a response.
func (p phase) isPending() bool { return p == paging || p == asked }

// Subscribe subscribes to a channel and waits for the server to confirm. The handler runs
// on the client's dispatch goroutine.
//
// If the server rejects the request, Subscribe returns an *Error. If the client is already
// subscribed to the channel, it returns ErrSubscribed. For a state channel, it returns
// ErrStateChannel. No subscription is created if Subscribe fails or ctx ends first. Any
// number of calls may run concurrently, and the client paces them to stay within the
// server's rate limit.
//
// Once established, the subscription is restored automatically after reconnects and
// temporary errors. Use [Subscription.Done] to detect when it ends.
func (c *Client) Subscribe(ctx context.Context, channel string, handler Handler) (*Subscription, error) {
	return c.SubscribeWith(ctx, SubscriptionConfig{Channel: channel, Handler: handler})
}

// SubscriptionConfig holds the options for SubscribeWith. Channel and Handler are required.
type SubscriptionConfig struct {
	Channel string
	Handler Handler
	// Since starts the subscription immediately after the given position, which may come
	// from Subscription.Position. If Since is nil, only new publications are delivered.
	Since *Position
	// History is the number of past publications to deliver first. These are the newest
	// publications that match Filter, and live publications follow them without gaps or
	// duplicates. The client reads as many pages as necessary and holds them in memory.
	// Subscription.History reports how many publications were found. AllHistory selects all
	// retained publications.
	//
	// History cannot be combined with Since. If the channel has no history, SubscribeWith
	// returns an *Error with code 404.
	History int
	// Latest is for channels where only the most recent value matters. The subscription
	// starts with the newest retained publication. After an interruption, it resumes with
	// the newest publication and skips the others. Latest has no effect on a channel
	// without history.
	Latest bool
	// Filter restricts delivery to publications with matching tags. If it is nil, all
	// publications are delivered.
	Filter Filter
	// Recover is called if publications may have been missed, before any later publication
	// is delivered. Use it to reload the application's state. It runs on the dispatch
	// goroutine and blocks all other handlers. If it returns an error, the subscription
	// ends. The default is Config.OnGap.
	Recover func(ctx context.Context, gap Gap) error
	// OnJoin and OnLeave report changes to the channel's members. They run on the dispatch
	// goroutine. OnJoin is first called for each existing member, including this client.
	// Each OnLeave call for a session is preceded by exactly one OnJoin call. After an
	// interruption, only the differences are reported.
	//
	// The initial list is limited to 1000 members, but members that join later are still
	// reported. The callbacks are never called if the channel rule disables presence. If
	// they and OnMemberChange are nil, the client does not request presence.
	OnJoin, OnLeave func(ctx context.Context, m Member)
	// OnMemberChange is called when the data of a reported member has changed, including this
	// client's own data. It runs on the dispatch goroutine.
	OnMemberChange func(ctx context.Context, m Member)
	// MemberData is the data with which the client joins the channel's members. See
	// Subscription.SetMemberData.
	MemberData []byte
	// Token is a subscription token, which is a JWT that grants this one subscription. The
	// subscription ends with error 401 when the token expires. Use TokenFunc to avoid that.
	Token string
	// TokenFunc returns a subscription token. It cannot be combined with Token. The client
	// calls it before it first subscribes, before each token expires, and if the server rejects
	// the token, subject to Config.MaxRejections. Calls for different subscriptions may be
	// concurrent. The context is canceled when the connection ends or after 30s.
	//
	// If TokenFunc fails, SubscribeWith returns its error. Once the subscription exists, the
	// client retries instead. Return ErrUnauthorized if the user has lost access: the
	// subscription then ends with that error when its token expires.
	TokenFunc func(ctx context.Context, channel string) (string, error)
}

// SubscribeWith is like Subscribe but accepts additional options.
func (c *Client) SubscribeWith(ctx context.Context, cfg SubscriptionConfig) (*Subscription, error) {
	if err := names.CheckChannel(cfg.Channel); err != nil {
		return nil, fmt.Errorf("client: subscribe: %w", err)
	}
	if cfg.Handler == nil {
		return nil, errors.New("client: subscribe: handler is nil")
	}
	if cfg.History < 0 {
		return nil, fmt.Errorf("client: subscribe: invalid History %d: must not be negative", cfg.History)
	}
	if cfg.History > 0 && cfg.Since != nil {
		return nil, errors.New("client: subscribe: SubscriptionConfig.History and SubscriptionConfig.Since cannot both be set")
	}
	filter, err := cfg.Filter.compile()
	if err != nil {
		return nil, fmt.Errorf("client: subscribe: %w", err)
	}
	sub, err := c.checkedSubscription(cfg)
	if err != nil {
		return nil, err
	}
	sub.filter = filter
	if err := sub.start(ctx); err != nil {
		return nil, err
	}
	return sub, nil
}

// checkedSubscription is like newSubscription, but also validates and applies the options that
// SubscribeWith and WatchWith share.
func (c *Client) checkedSubscription(cfg SubscriptionConfig) (*Subscription, error) {
	if cfg.Token != "" && cfg.TokenFunc != nil {
		return nil, errors.New("client: subscribe: Token and TokenFunc cannot both be set")
	}
	data, err := codec.CompactMemberData(cfg.MemberData)
	if err != nil {
		return nil, badRequest(err)
	}
	sub := c.newSubscription(cfg)
	sub.memberData, sub.permit = string(data), permit{token: strings.TrimSpace(cfg.Token), fetch: cfg.TokenFunc}
	return sub, nil
}

// start registers the subscription and waits until it is established.
func (s *Subscription) start(ctx context.Context) error {
	if err := s.client.register(s); err != nil {
		return err
	}
	err := s.await(ctx)
	if err != nil {
		s.client.endSubscription(s, err)
	}
	return err
}

func (c *Client) newSubscription(cfg SubscriptionConfig) *Subscription {
	if cfg.Recover == nil {
		cfg.Recover = c.cfg.OnGap
	}
	return &Subscription{client: c, channel: cfg.Channel, handler: cfg.Handler, recover: cfg.Recover,
		onJoin: cfg.OnJoin, onLeave: cfg.OnLeave, onChange: cfg.OnMemberChange, history: cfg.History, latest: cfg.Latest,
		read: cfg.Since.clone(), handled: cfg.Since.clone(),
		ready: make(chan struct{}), done: make(chan struct{}), left: make(chan struct{})}
}

// Channel returns the name of the channel.
func (s *Subscription) Channel() string { return s.channel }

// Position returns the position of the last publication passed to the handler. Before the
// first publication, it returns the starting position. It returns false if the channel has
// no history. To resume from this point with another client, pass the position as
// SubscriptionConfig.Since.
func (s *Subscription) Position() (Position, bool) {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	if s.handled == nil {
		return Position{}, false
	}
	return *s.handled, true
}

// Done returns a channel that is closed when the subscription ends. Err then returns the
// reason.
func (s *Subscription) Done() <-chan struct{} {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	s.watched = true
	return s.done
}

// Err returns the reason the subscription ended. It returns an *Error if the server ended
// it, ErrClosed after Client.Close, or the error from a failed Recover callback. It returns
// nil while the subscription is active and after Unsubscribe.
func (s *Subscription) Err() error {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return s.err
}

// Unsubscribe ends the subscription and waits for the server to confirm. If the client is
// disconnected, it returns immediately. The handler is not called again after Unsubscribe
// returns, although a call may still be in progress.
func (s *Subscription) Unsubscribe(ctx context.Context) error {
	s.client.endSubscription(s, nil)
	ctx, cancel := s.client.withCommandTimeout(ctx)
	defer cancel()
	select {
	case <-s.left:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// await waits until the server accepts or rejects the subscription. If ctx has no deadline,
// CommandTimeout applies from the time the request is sent, because rate limiting may delay
// the request.
func (s *Subscription) await(ctx context.Context) error {
	c := s.client
	patience := time.NewTimer(c.cfg.CommandTimeout)
	defer patience.Stop()
	if _, ok := ctx.Deadline(); ok {
		patience.Stop()
	}
	for {
		c.mu.Lock()
		unreachable, changed := c.unusableError(), c.changed
		c.mu.Unlock()
		if unreachable != nil {
			return unreachable
		}
		select {
		case <-s.ready:
			return nil
		case <-s.done:
			return s.Err()
		case <-changed:
		case <-patience.C:
			left := s.remainingTimeout(time.Now())
			if left <= 0 {
				return s.annotateError(ErrNoAnswer)
			}
			patience.Reset(left)
		case <-ctx.Done():
			return s.annotateError(context.Cause(ctx))
		}
	}
}

// remainingTimeout returns how much longer to wait for the server's response.
func (s *Subscription) remainingTimeout(now time.Time) time.Duration {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	if !s.requestedAt.IsZero() {
		return s.requestedAt.Add(s.client.cfg.CommandTimeout).Sub(now)
	}
	if s.client.subscriptionSocket() == nil {
		return 0
	}
	return s.client.cfg.CommandTimeout // the request is still queued
}

// annotateError adds the last rejection or the connection status to the error of a
// Subscribe call that timed out or was canceled.
func (s *Subscription) annotateError(err error) error {
	s.client.mu.Lock()
	refusal := s.refusal
	s.client.mu.Unlock()
	if refusal != nil {
		return fmt.Errorf("%w; last error: %w", err, refusal)
	}
	return s.client.annotateError(err)
}

// register adds a subscription and wakes the session goroutine, which sends the request.
func (c *Client) register(s *Subscription) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refusalError(); err != nil {
		return err
	}
	if c.subs[s.channel] != nil {
		return ErrSubscribed
	}
	c.subs[s.channel] = s
	c.wakeSession()
	return nil
}
