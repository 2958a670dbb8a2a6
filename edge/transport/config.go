package transport

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
)

// Default values for Config.
const (
	DefaultHeaderTimeout   = 5 * time.Second
	DefaultMaxHeaderBytes  = 24 << 10 // allows a 16 KiB token plus the usual 8 KiB of headers
	DefaultCloseTimeout    = 5 * time.Second
	DefaultMaxMessageBytes = frame.DefaultMaxMessageBytes
	DefaultPeekTimeout     = 10 * time.Second
	DefaultRelayTimeout    = 2 * time.Second
	DefaultRelayStall      = time.Minute
)

// Config holds the settings of a Server. Start from DefaultConfig.
type Config struct {
	// Engine selects the socket engine: "poll", "goroutine" or "auto". The default, "auto",
	// uses the poll engine on Linux, and the goroutine engine otherwise.
	Engine string
	// HeaderTimeout limits how long a client may take to complete the TLS handshake and
	// send its HTTP request headers. It protects against slowloris attacks. A client may also
	// wait this long for its turn, or longer on a slow node. The default is 5s.
	HeaderTimeout time.Duration
	// MaxHeaderBytes limits the size of the HTTP request line and headers. The default is
	// 24 KiB.
	MaxHeaderBytes int
	// PassHeaders lists the handshake headers that are passed to the actors for use by the
	// backend. By default, no headers are passed.
	PassHeaders []string
	// CloseTimeout limits how long a closing connection may take to flush its remaining
	// data and complete the closing handshake. The default is 5s.
	CloseTimeout time.Duration
	// MaxMessageBytes limits the size of a client message. The default is 64 KiB.
	MaxMessageBytes int
	// MaxFrameBytes limits the size of a client frame. If it is zero, MaxMessageBytes
	// applies.
	MaxFrameBytes int
	// Compression enables permessage-deflate (RFC 7692) without context takeover. It is off
	// by default, because each publication must be compressed once per protocol and client
	// messages must be decompressed. MaxMessageBytes applies to both the compressed and the
	// decompressed size.
	Compression bool
	// InheritsCompression must be set if a connection that is inherited from the previous process
	// has negotiated compression. Its messages are then accepted even if Compression is off.
	InheritsCompression bool
	// Files is the process's open file limit, or 0 if there is no limit. The default is
	// admission.FileLimit().
	Files int
	// Limits holds the connection limits and the allowed origins.
	Limits admission.Limits
	// ProxyFrom lists the networks of load balancers that start each connection with a
	// PROXY protocol header. Connections from these networks are rejected if the header is
	// missing. Connections from other addresses are rejected with status 400 if they send
	// the header. By default, the list is empty.
	ProxyFrom []netip.Prefix
	// ForwardedFrom lists the networks of proxies whose X-Forwarded-For header is trusted.
	// The header is ignored in requests from other addresses. By default, the list is
	// empty.
	ForwardedFrom []netip.Prefix
	// PublicURLs indicates that the operator has configured node URLs that clients behind a
	// proxy can also use. If it is false, node URLs are never sent to clients that connect
	// through a proxy.
	PublicURLs bool
	// Paths lists the patterns that may follow the tenant in a client's URL path. See
	// names.MatchPath for the syntax. By default, the list is empty.
	Paths []string
	// TLS enables TLS termination in this process. If it is nil, the server uses plain TCP.
	// Clients can negotiate HTTP/2 if NextProtos includes "h2". Its callbacks must not block,
	// because the poll engine runs only a few handshakes at a time.
	TLS *tls.Config
	// HTTP3 enables Server.ServeHTTP3. It requires TLS.
	HTTP3 bool
	// Fallback handles HTTP requests for paths outside /ws/. If it is nil, the server
	// responds to those requests with status 404.
	Fallback http.Handler
	// IsBackend reports whether a request for Fallback has the valid credentials of an application
	// backend. See Admission.IsBackend. It must not block or read the body, and it may be nil.
	IsBackend func(*http.Request) bool
	// IsGateway reports whether Fallback serves the path of a request as a method of a backend API. It
	// must not block or read the body, and it may be nil.
	IsGateway func(*http.Request) bool
	// NodeID and ClusterID identify this node in relay requests.
	NodeID, ClusterID string
	// Placement selects how to handle a client whose session belongs to another node.
	// PlaceRelay, the default, forwards the client's bytes to the session's home node.
	// PlaceRedirect sends the home node's URL to the client. PlaceAccept serves the client
	// locally. If Deps.Placer is nil, all clients are served locally.
	Placement string
	// PeekTimeout limits how long the server waits for the connect message that determines
	// which node serves the client. After the timeout, the client is served locally. The
	// default is 10s. The value should equal the actors' ConnectTimeout, because both
	// timeouts start at the handshake.
	PeekTimeout time.Duration
	// RelayTimeout limits the time to open a relay to another node. After the timeout, the
	// client is served locally. The default is 2s.
	RelayTimeout time.Duration
	// SocketCookies passes each socket's kernel cookie to Conn.SocketEnded, for use by
	// package ebpf. It is off by default.
	SocketCookies bool
	// RelayStall limits how long a relayed client may leave pending data unread. The
	// default is 1m. It must exceed the ping interval plus the pong timeout, so that the
	// ping detects a dead client first.
	RelayStall time.Duration

	// reloaded is shared by all copies of a Server's Config. It holds the values that Server.Reload can change.
	reloaded *atomic.Pointer[Config]
}

// DefaultConfig returns a Config with all default values.
func DefaultConfig() Config {
	return Config{
		Engine:          "auto",
		HeaderTimeout:   DefaultHeaderTimeout,
		MaxHeaderBytes:  DefaultMaxHeaderBytes,
		CloseTimeout:    DefaultCloseTimeout,
		MaxMessageBytes: DefaultMaxMessageBytes,
		Placement:       PlaceRelay,
		PeekTimeout:     DefaultPeekTimeout,
		RelayTimeout:    DefaultRelayTimeout,
		RelayStall:      DefaultRelayStall,
		Files:           admission.FileLimit(),
		Limits:          admission.DefaultLimits(),
	}
}

// Validate returns an error that describes the first invalid field, including its value and
// the accepted range.
func (c Config) Validate() error {
	bad := func(field string, value any, accepted string) error {
		return fmt.Errorf("transport: invalid %s %v: must be %s", field, value, accepted)
	}
	switch {
	case c.Engine != "auto" && c.Engine != "goroutine" && c.Engine != "poll":
		return bad("Engine", c.Engine, `"auto", "poll" or "goroutine"`)
	case c.Engine == "poll" && !pollSupported:
		return bad("Engine", c.Engine, `"goroutine" or "auto" because this system does not support epoll`)
	case c.HTTP3 && c.TLS == nil:
		return bad("HTTP3", c.HTTP3, "false unless TLS is configured")
	case c.HeaderTimeout <= 0:
		return bad("HeaderTimeout", c.HeaderTimeout, "positive")
	case c.MaxHeaderBytes < 256 || c.MaxHeaderBytes > 1<<20:
		return bad("MaxHeaderBytes", c.MaxHeaderBytes, "between 256 and 1 MiB")
	case c.CloseTimeout <= 0:
		return bad("CloseTimeout", c.CloseTimeout, "positive")
	case c.MaxMessageBytes < 128 || c.MaxMessageBytes > 64<<20:
		return bad("MaxMessageBytes", c.MaxMessageBytes, "between 128 and 64 MiB")
	case c.MaxFrameBytes < 0 || c.MaxFrameBytes > c.MaxMessageBytes:
		return bad("MaxFrameBytes", c.MaxFrameBytes, fmt.Sprintf("between 0 and MaxMessageBytes (%d)", c.MaxMessageBytes))
	}
	if err := c.validatePlacement(); err != nil {
		return err
	}
	return c.Limits.Validate()
}

func (c Config) validatePlacement() error {
	bad := func(field string, value any, accepted string) error {
		return fmt.Errorf("transport: invalid %s %v: must be %s", field, value, accepted)
	}
	switch {
	case c.Placement != PlaceRelay && c.Placement != PlaceRedirect && c.Placement != PlaceAccept:
		return bad("Placement", fmt.Sprintf("%q", c.Placement), `"relay", "redirect" or "accept"`)
	case c.PeekTimeout <= 0:
		return bad("PeekTimeout", c.PeekTimeout, "positive")
	case c.RelayTimeout <= 0:
		return bad("RelayTimeout", c.RelayTimeout, "positive")
	case c.RelayStall <= 0:
		return bad("RelayStall", c.RelayStall, "positive")
	}
	return nil
}

func (c *Config) headerLimit() int { return c.reloaded.Load().MaxHeaderBytes }

func (c *Config) frameLimits(deflate bool) frame.Limits {
	now := c.reloaded.Load()
	return frame.Limits{Role: frame.Server, MaxMessageBytes: now.MaxMessageBytes, MaxFrameBytes: now.MaxFrameBytes, AllowCompressed: deflate}
}

func (c *Config) streamConfig() sse.Config {
	return sse.Config{Node: c.NodeID, MaxMessageBytes: c.MaxMessageBytes}
}
