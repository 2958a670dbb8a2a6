package client

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"time"

	"hawser/proto/codec"
	"hawser/proto/names"
)

// Default values for the fields of Config.
const (
	DefaultConnectTimeout  = 10 * time.Second
	DefaultCommandTimeout  = 10 * time.Second
	DefaultWriteTimeout    = 10 * time.Second
	DefaultStableAfter     = time.Minute
	DefaultFailbackAfter   = time.Minute
	DefaultMaxRejections   = 3
	DefaultQueueLen        = 1024    // in messages
	DefaultMaxMessageBytes = 2 << 20 // in bytes; enough for a base64-encoded payload at the default NATS limit of 1 MiB
)

// Protocol is a WebSocket subprotocol, which determines how messages are encoded.
type Protocol string

// The supported subprotocols. Both deliver the same publication data, except that the JSON
// subprotocol wraps non-JSON data in a JSON string.
const (
	Proto Protocol = "hawser.v1.proto"
	JSON  Protocol = "hawser.v1.json"
)

// TokenReason indicates why the client is requesting a token.
type TokenReason string

// The reasons passed to Config.Token.
const (
	TokenConnect  TokenReason = "connect"  // the client does not have a token yet
	TokenRefresh  TokenReason = "refresh"  // the current token expires soon, or RefreshToken was called
	TokenExpired  TokenReason = "expired"  // the current token has expired
	TokenRejected TokenReason = "rejected" // the server rejected the current token, or the token lacks a permission
)

// Config configures a Client. Only URL is required. A zero value in any other field selects
// the default.
type Config struct {
	// URL is the tenant's endpoint, in the form ws://host[:port]/ws/<tenant> or
	// wss://host[:port]/ws/<tenant>.
	URL string
	// MoreURLs lists the same tenant's endpoints on other nodes, for clusters without a
	// load balancer. If a connection fails or its handshake takes more than 1s, the client
	// dials the next URL. The client backs off only after all URLs have failed, and it
	// keeps using a URL that works. Shuffle the URLs so that clients spread across the
	// nodes.
	MoreURLs []string
	// FailoverURLs lists the same tenant's endpoints in other regions, as groups in order of
	// priority. URL and MoreURLs form group 0, and FailoverURLs[0] is group 1. If no URL of a
	// group has accepted the client for about 5s, the client tries the other groups. See
	// "Failing over to another region" in the package documentation.
	FailoverURLs [][]string
	// FailbackAfter is the mean interval between health checks of the preferred groups after
	// a failover. The client returns to a preferred group (a failback) after two successful
	// checks in a row. A longer interval spreads the return of many clients over more time.
	// The default is 1m.
	FailbackAfter time.Duration
	// Token returns the JWT that authenticates the client. If Token is nil, the client
	// connects without a token.
	//
	// The client calls Token at most once per connection attempt, and again to refresh a
	// token before it expires. Calls are never concurrent. The context is canceled when the
	// attempt ends or after 30s. If Token returns an error other than ErrUnauthorized, the
	// client retries with backoff. To log out, return the empty string and call RefreshToken.
	Token func(ctx context.Context, reason TokenReason) (string, error)
	// Login, if not nil, is an RPC that runs before any other command on every new
	// connection, including after a move to another node. If the RPC fails with a permanent
	// error, the client behaves as if its token had been rejected.
	Login *Login
	// Protocol is Proto or JSON. The default is Proto, which is more compact and faster to
	// decode.
	Protocol Protocol
	// Name and Version identify the client program to operators. Each is limited to 64
	// bytes. The default Name is "hawser-go".
	Name, Version string

	// OnState is called when the connection state changes. It is called for every change,
	// unless handlers fall behind by 256 changes. Further changes are then merged
	// into a single change from the last reported state to the newest state.
	OnState func(ctx context.Context, change StateChange)
	// OnUserChange is called when the client has switched from the user "previous" to another, for example
	// because Token has returned another user's token. The empty string is an anonymous user. See
	// "Waiting commands" in the package documentation.
	OnUserChange func(ctx context.Context, previous string)
	// OnDirect is called for each direct message, which is addressed to this user or
	// session rather than to a channel.
	OnDirect func(ctx context.Context, data []byte)
	// Accept is called when the backend subscribes this client to a channel, before the
	// first publication is delivered. It returns the handler for the channel, or nil to
	// unsubscribe. The subscription behaves as if it had been created by Subscribe, and it
	// lasts as long as the session. If Accept is nil, publications on such channels are
	// discarded.
	Accept func(ctx context.Context, s *Subscription) Handler
	// AcceptState is like Accept, but for state channels. It is called once the keys have
	// arrived, and returns false to unsubscribe. It blocks other callbacks, so start a
	// goroutine to loop over SharedState.Changes. If AcceptState is nil, the messages of such
	// channels are discarded.
	AcceptState func(ctx context.Context, s *SharedState) bool
	// OnResubscribed is called when a subscription is restored after an interruption. It
	// runs after the publications received before the interruption have been delivered, and
	// before any later publication. A move to another node is not considered an
	// interruption.
	OnResubscribed func(ctx context.Context, r Resubscribed)
	// OnMove is called after the session has moved to another node, or from HTTP streaming
	// to a WebSocket. The client stays connected, and reports a [Gap] on each channel without
	// history. OnMove is also called after the client has replaced a connection whose pong was
	// late. That case is an interruption, so OnResubscribed follows.
	OnMove func(ctx context.Context, now Session)
	// OnGroup is called when the client has connected to another priority group, which
	// starts a new session. See Client.Group for the numbering. The client starts
	// in group 0.
	OnGroup func(ctx context.Context, group int)
	// OnDegraded is called when the current node becomes degraded. It is called again when
	// the node recovers or the connection ends. Use it to warn the user that updates may be
	// delayed.
	OnDegraded func(ctx context.Context, d Degraded)
	// OnGap is called when publications may have been missed on a subscription that does
	// not set SubscriptionConfig.Recover. If both callbacks are nil, the gap is only
	// counted in Stats, and the subscription continues.
	OnGap func(ctx context.Context, gap Gap) error

	// AskPlace makes a reconnecting client look up its session's home node and dial that
	// node directly. The lookup is a POST request to /v1/place on the host in Config.URL.
	// If the lookup takes more than 2s, the client dials Config.URL instead.
	//
	// By default, the node that accepts the connection relays it to the home node. AskPlace
	// avoids that extra hop, but requires that clients can reach every node.
	AskPlace bool

	// Dial opens a network connection to addr, which has the form "host:port". It may be
	// called concurrently. The default is the DialContext method of a zero net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// TLS configures wss connections. By default, the client verifies the URL's host name
	// against the system's root certificates. The client uses HTTP/1.1, and ignores "h2" in
	// NextProtos.
	TLS *tls.Config
	// Header contains additional headers for the handshake request, such as those required
	// by a proxy.
	Header http.Header

	// ConnectTimeout is the maximum time allowed between dialing a URL and being connected.
	// It does not include the time spent in the Token callback. The default is 10s.
	ConnectTimeout time.Duration
	// CommandTimeout is the timeout for calls whose context has no deadline. To allow a
	// call more time, give its context a deadline. The default is 10s.
	CommandTimeout time.Duration
	// WriteTimeout is how long a write may block before the connection is considered lost.
	// The default is 10s.
	WriteTimeout time.Duration
	// StableAfter is how long a connection must last before the backoff is reset. A tenth of
	// it is enough if the network or a proxy cuts the connection. A shorter value makes the
	// client reconnect sooner to an unstable server. The default is 1m.
	StableAfter time.Duration
	// MaxRejections limits consecutive token rejections. When the limit is reached, the
	// client enters the Failed state. The default is 3.
	MaxRejections int
	// QueueLen is the number of publications that may wait for the handler of one subscription. The
	// same limit applies to its member events, and to direct messages. See "Delivery" in the package
	// documentation. A longer queue tolerates slower handlers but uses more memory. The default is 1024.
	QueueLen int
	// MaxMessageBytes is the size of the largest message accepted from the server. A larger
	// message closes the connection. If the message is sent again after the reconnect, the
	// client skips it and reports a gap. The default is 2 MiB.
	MaxMessageBytes int

	// Logger receives an Info record for each state change and a Warn record for each
	// subscription that is rejected or terminated. If Logger is nil, the client uses
	// slog.Default and logs only errors that are not reported to a callback. To disable
	// logging, use a Logger with slog.DiscardHandler.
	Logger *slog.Logger
	// Rand is the source of randomness for jitter. It must not be used elsewhere after it
	// is passed to New. The default source is seeded from crypto/rand.
	Rand *mathrand.Rand
}

// Validate returns an error that describes the first invalid field, or nil if the
// configuration is valid.
func (c Config) Validate() error {
	scheme, err := checkURL("URL", c.URL)
	if err != nil {
		return err
	}
	if err := checkURLs("MoreURLs", c.MoreURLs, scheme); err != nil {
		return err
	}
	for i, group := range c.FailoverURLs {
		field := fmt.Sprintf("FailoverURLs[%d]", i)
		if len(group) == 0 {
			return fmt.Errorf("client: %s is empty: a group must have at least one URL", field)
		}
		if err := checkURLs(field, group, scheme); err != nil {
			return err
		}
	}
	if c.Login != nil {
		if err := names.CheckMethod(c.Login.Method); err != nil {
			return fmt.Errorf("client: Login.Method: %w", err)
		}
	}
	if c.Protocol != "" && c.Protocol != Proto && c.Protocol != JSON {
		return fmt.Errorf("client: invalid Protocol %q: must be %q or %q", c.Protocol, Proto, JSON)
	}
	// The codec replaces each byte of invalid UTF-8 with the three bytes of U+FFFD.
	if name, version := len(string([]rune(c.Name))), len(string([]rune(c.Version))); name > 64 || version > 64 {
		return fmt.Errorf("client: Config.Name (%d bytes) and Config.Version (%d bytes) must each be at most 64 bytes long", name, version)
	}
	for _, d := range []struct {
		name  string
		value time.Duration
	}{{"ConnectTimeout", c.ConnectTimeout}, {"CommandTimeout", c.CommandTimeout}, {"WriteTimeout", c.WriteTimeout}, {"StableAfter", c.StableAfter},
		{"FailbackAfter", c.FailbackAfter}} {
		if d.value < 0 {
			return fmt.Errorf("client: invalid %s %v: must be positive, or 0 for the default", d.name, d.value)
		}
	}
	for _, n := range []struct {
		name  string
		value int
	}{{"MaxRejections", c.MaxRejections}, {"QueueLen", c.QueueLen}, {"MaxMessageBytes", c.MaxMessageBytes}} {
		if n.value < 0 {
			return fmt.Errorf("client: invalid %s %d: must be positive, or 0 for the default", n.name, n.value)
		}
	}
	return nil
}

// checkURLs validates a list of URLs, which must all have the given scheme.
func checkURLs(field string, urls []string, scheme string) error {
	for i, raw := range urls {
		name := fmt.Sprintf("%s[%d]", field, i)
		switch other, err := checkURL(name, raw); {
		case err != nil:
			return err
		case other != scheme: // never send a token in plain text after sending it over TLS
			return fmt.Errorf("client: %s uses %s://, but it must use %s:// to match Config.URL", name, other, scheme)
		}
	}
	return nil
}

// checkURL validates the URL from the given configuration field and returns the URL's
// scheme.
func checkURL(field, raw string) (scheme string, err error) {
	u, err := url.Parse(raw)
	if err != nil {
		return "", fmt.Errorf("client: %s: %w", field, err)
	}
	if (u.Scheme != "ws" && u.Scheme != "wss") || u.Host == "" {
		return "", fmt.Errorf("client: invalid %s %q: must have the form ws://host/ws/<tenant> or wss://host/ws/<tenant>", field, u.Redacted())
	}
	return u.Scheme, nil
}

// withDefaults returns a copy of c with default values in place of zero fields.
func (c Config) withDefaults() Config {
	orDefault(&c.Protocol, Proto)
	orDefault(&c.Name, "hawser-go")
	orDefault(&c.ConnectTimeout, DefaultConnectTimeout)
	orDefault(&c.CommandTimeout, DefaultCommandTimeout)
	orDefault(&c.WriteTimeout, DefaultWriteTimeout)
	orDefault(&c.StableAfter, DefaultStableAfter)
	orDefault(&c.FailbackAfter, DefaultFailbackAfter)
	c.FailbackAfter = min(c.FailbackAfter, longest) // so that its multiples do not overflow
	orDefault(&c.MaxRejections, DefaultMaxRejections)
	orDefault(&c.QueueLen, DefaultQueueLen)
	orDefault(&c.MaxMessageBytes, DefaultMaxMessageBytes)
	c.MaxMessageBytes = min(c.MaxMessageBytes, math.MaxInt32) // the largest limit that frame.Guard supports
	if c.OnState == nil {
		c.OnState = func(context.Context, StateChange) {}
	}
	if c.OnUserChange == nil {
		c.OnUserChange = func(context.Context, string) {}
	}
	if c.OnDirect == nil {
		c.OnDirect = func(context.Context, []byte) {}
	}
	if c.OnMove == nil {
		c.OnMove = func(context.Context, Session) {}
	}
	if c.OnGroup == nil {
		c.OnGroup = func(context.Context, int) {}
	}
	if c.OnDegraded == nil {
		c.OnDegraded = func(context.Context, Degraded) {}
	}
	if c.OnResubscribed == nil {
		c.OnResubscribed = func(context.Context, Resubscribed) {}
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Rand == nil {
		var seed [32]byte
		rand.Read(seed[:]) // crypto/rand.Read never fails
		c.Rand = mathrand.New(mathrand.NewChaCha8(seed))
	}
	return c
}

func orDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func (p Protocol) codec() codec.Protocol {
	if p == JSON {
		return codec.JSON
	}
	return codec.Proto
}
