package subscriber

import (
	"cmp"
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"

	"hawser/proto/codec"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// Kind is a client implementation together with its protocol.
type Kind string

// The kinds of client.
const (
	SDKProto        Kind = "sdk-proto"
	SDKJSON         Kind = "sdk-json"
	Plain           Kind = "plain" // hawser's JSON protocol without an SDK; it ignores requests to move
	EventStream     Kind = "event-stream"
	Pusher          Kind = "pusher"
	CentrifugoJSON  Kind = "centrifugo-json"
	CentrifugoProto Kind = "centrifugo-proto"
	HTTP            Kind = "http" // like Plain, but over the SDKs' HTTP fallback; each command can reach another node
)

// Kinds lists every Kind.
var Kinds = []Kind{SDKProto, SDKJSON, Plain, EventStream, Pusher, CentrifugoJSON, CentrifugoProto, HTTP}

// IsSDK reports whether k is the Go SDK.
func (k Kind) IsSDK() bool { return k == SDKProto || k == SDKJSON }

// IsCentrifugo reports whether k speaks the Centrifugo protocol.
func (k Kind) IsCentrifugo() bool { return k == CentrifugoJSON || k == CentrifugoProto }

// IsNative reports whether k speaks hawser's own protocol.
func (k Kind) IsNative() bool { return k != Pusher && k != Raw && !k.IsCentrifugo() }

// Describe returns what a ledger must know about a client of this kind.
func (k Kind) Describe(name string) ledger.Client {
	return ledger.Client{Name: name, Recovers: k != Pusher && k != Raw, Warned: k.IsNative()}
}

// reconnectBackoff is the upper bound of the random time that a client waits before each reconnect.
var reconnectBackoff = backoff.Policy{First: 500 * time.Millisecond, Max: 4 * time.Second}

const connectTimeout = 10 * time.Second

// Config describes a Client.
type Config struct {
	Kind    Kind
	Tenant  string // also the key of the Pusher app; Centrifugo clients belong to centrifugo.tenant
	Channel string
	// Account receives the client's events. A feed of the class State requires an SDK.
	Account *ledger.Account
	Front   *testbed.Balancer
	TLS     *tls.Config   // nil for plain TCP
	Token   func() string // called for each connection; nil for an anonymous client. Pusher clients have no token.
	// Node, if set, is the ID of the node to which the client connects whenever that node is in service.
	Node string
	// PusherSecret, if set, returns the secret with which a Pusher client signs in as User and signs its subscription.
	PusherSecret func() string
	User         string
	// LoginHeaders, if not nil, replaces the token in the connect command of a Centrifugo client.
	LoginHeaders map[string]string
	// Joins makes a Plain or Centrifugo client treat the join of the user N as the publication N.
	Joins bool
	// ResumeToken is the session that a Plain client claims with its first connection.
	ResumeToken string
	// StableAfter is the SDK's setting of the same name.
	StableAfter time.Duration
	// OnOnline and OnOffline, if set, are called when the client has subscribed and when it has lost its connection.
	// The argument of OnOffline is true if Drop has caused the loss. They must not call the client.
	OnOnline  func()
	OnOffline func(dropped bool)
	// OnConnected, if set, is called likewise when a node has accepted a connection, before the client subscribes.
	OnConnected func()
}

// Client is one subscriber. Its methods are safe for concurrent use.
type Client struct {
	Config // immutable

	// Owned by Run.
	joined map[string]bool // the users whose join has arrived

	first chan struct{} // closed after the first subscription

	mu          sync.Mutex // guards the remaining fields
	online      bool
	since       time.Time // when the online field last changed; zero before the first subscription
	disconnects int
	socket      net.Conn // the newest connection
	entry, home string   // see Entry and Home
	dropping    bool     // Drop has cut the connection, and the client has not noticed yet
	away        bool
	resumeToken string
}

// New returns a client that is not yet running.
func New(cfg Config) *Client {
	if cfg.TLS != nil { // each client resumes its own TLS sessions
		cfg.TLS = cfg.TLS.Clone()
		cfg.TLS.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	}
	if cfg.Token == nil {
		cfg.Token = func() string { return "" }
	}
	return &Client{Config: cfg, joined: map[string]bool{}, first: make(chan struct{})}
}

// Run connects again and again until ctx is done. It returns an error only if the configuration is invalid.
func (c *Client) Run(ctx context.Context) error {
	attempt := c.attempter()
	for limit := reconnectBackoff.First; ; limit = reconnectBackoff.Next(limit) {
		if err := attempt(ctx); err != nil {
			return err
		}
		if c.IsOnline() {
			limit = reconnectBackoff.First
		}
		c.ended()
		if !ticks.Sleep(ctx, rand.N(limit)) {
			return nil
		}
	}
}

// attempter returns a function that serves one connection, or one instance of the SDK. The function keeps the
// client's position between calls.
func (c *Client) attempter() func(context.Context) error {
	var p socketProtocol
	serve := func(conn net.Conn) { serveSocket(conn, p) }
	switch c.Kind {
	case SDKProto, SDKJSON:
		return c.runSDK
	case EventStream:
		serve = (&streamClient{client: c}).serve
	case Plain:
		p = &plainProtocol{client: c, resumeToken: c.ResumeToken}
	case HTTP:
		p = &pingingProtocol{plainProtocol: plainProtocol{client: c}}
		serve = func(conn net.Conn) { c.serveHTTP(conn, p) }
	case Raw:
		p = &rawProtocol{client: c}
	case Pusher:
		p = &pusherProtocol{client: c}
	case CentrifugoJSON:
		p = &centrifugoProtocol{client: c, encoding: codec.CentrifugoJSON}
	case CentrifugoProto:
		p = &centrifugoProtocol{client: c, encoding: codec.CentrifugoProto}
	}
	return func(ctx context.Context) error {
		c.serveConnection(ctx, serve)
		return nil
	}
}

func (c *Client) serveConnection(ctx context.Context, serve func(net.Conn)) {
	raw, err := c.dial(ctx, "tcp", testbed.BalancerAddress)
	if err != nil {
		return
	}
	defer raw.Close()
	c.connected("")
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	defer time.AfterFunc(connectTimeout, func() {
		if !c.IsOnline() {
			raw.Close()
		}
	}).Stop()
	serve(c.secure(raw))
}

// secure applies TLS if the client uses it.
func (c *Client) secure(raw net.Conn) net.Conn {
	if c.TLS == nil {
		return raw
	}
	return tls.Client(raw, c.TLS)
}

// dial blocks while the client is away, as on a device without a network.
func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	for {
		if err := ticks.Await(ctx, 50*time.Millisecond, func() bool { return !c.isAway() }); err != nil {
			return nil, err
		}
		conn, err := c.Front.DialPreferring(ctx, network, address, c.Node)
		if err != nil || c.adopt(conn) {
			return conn, err
		}
		conn.Close()
	}
}

// adopt makes conn the newest connection, unless the client is away.
func (c *Client) adopt(conn net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.socket = conn
	return !c.away
}

// connected records the node that serves the newest connection. The argument is the node that holds the
// session, or empty if the protocol does not name it.
func (c *Client) connected(home string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry = c.Front.NodeOf(c.socket)
	c.home = cmp.Or(home, c.entry)
	if home != "" && c.entry != "" && home != c.entry {
		home += " (relayed by " + c.entry + ")"
	}
	c.Account.ServedBy(cmp.Or(home, c.entry))
	if c.OnConnected != nil {
		c.OnConnected()
	}
}

// Entry returns the ID of the node that has accepted the client's latest connection, or "" if it is unknown.
func (c *Client) Entry() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entry
}

// Home returns the ID of the node that holds the client's latest session, or "" if it is unknown.
func (c *Client) Home() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.home
}

// subscribed records that the client receives publications, either for the first time or again.
func (c *Client) subscribed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Account.Subscribed()
	if c.online {
		return
	}
	if c.since.IsZero() {
		close(c.first)
	}
	c.online, c.since = true, time.Now()
	if c.OnOnline != nil {
		c.OnOnline()
	}
}

// ended records that the client has lost its connection.
func (c *Client) ended() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Account.Interrupted()
	c.Account.Degraded(false)
	if !c.online {
		return
	}
	if c.OnOffline != nil {
		c.OnOffline(c.dropping)
	}
	c.online, c.since, c.dropping, c.disconnects = false, time.Now(), false, c.disconnects+1
}

// handlePublication records a publication in hawser's own protocol.
func (c *Client) handlePublication(data []byte, event string, tags map[string]string) {
	c.Account.CheckEvent(data, event)
	c.Account.CheckTags(data, tags)
	c.Account.Received(data)
}

// handleJoin records the first join of a user whose name is a number.
func (c *Client) handleJoin(user string) {
	if n, err := strconv.ParseUint(user, 10, 64); err == nil && !c.joined[user] {
		c.joined[user] = true
		c.Account.Received(c.Account.Feed().Payload(n))
	}
}

// Subscribed returns a channel that is closed when the client has subscribed for the first time.
func (c *Client) Subscribed() <-chan struct{} { return c.first }

// IsOnline reports whether the client has subscribed on its current connection.
func (c *Client) IsOnline() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.online
}

// IsStable reports whether the client is online, and neither Drop nor SetAway has cut its connection.
func (c *Client) IsStable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.online && !c.dropping
}

// Disconnects returns how many connections the client has lost after it had subscribed.
func (c *Client) Disconnects() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.disconnects
}

// Session returns the latest resume token of a Plain client.
func (c *Client) Session() (resumeToken string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resumeToken
}

// Drop cuts the connection of a client that has been online for longer than StableAfter. It reports whether it did so.
func (c *Client) Drop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.online || c.dropping || time.Since(c.since) <= c.StableAfter {
		return false
	}
	c.dropping = c.socket.Close() == nil
	return c.dropping
}

// SetAway cuts the client's connection and keeps the client from reconnecting, or lets it return.
func (c *Client) SetAway(away bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.away = away
	if away && c.socket != nil {
		c.dropping = c.socket.Close() == nil && c.online
	}
}

func (c *Client) isAway() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.away
}
