package transport

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
)

// Defaults of Config.
const (
	DefaultHeaderTimeout   = 5 * time.Second
	DefaultMaxHeaderBytes  = 24 << 10 // a token of 16 KiB, and as much as most servers take beside it
	DefaultCloseTimeout    = 5 * time.Second
	DefaultMaxMessageBytes = frame.DefaultMaxMessageBytes
	DefaultPeekTimeout     = 10 * time.Second
	DefaultRelayTimeout    = 2 * time.Second
	DefaultRelayStall      = time.Minute
)

// Config tunes the WebSocket edge of one node. Start from DefaultConfig.
type Config struct {
	// Engine is "auto", or the name of an engine. Default auto: the best that
	// the system and the configuration allow.
	Engine string
	// HeaderTimeout bounds the TLS handshake and the HTTP request, each.
	// Default 5s: it ends slowloris connections.
	HeaderTimeout time.Duration
	// MaxHeaderBytes bounds the HTTP request line and headers. Default 24 KiB.
	MaxHeaderBytes int
	// PassHeaders are those headers of the handshake that the actors get, for the
	// application. Default none.
	PassHeaders []string
	// RequireStreamSecret rejects commands for an event stream that lack the stream's
	// secret. Default false, because SDKs of release 0.1 do not send it.
	RequireStreamSecret bool
	// CloseTimeout is how long a closing connection may take to send what is
	// left and to answer the close frame. Default 5s.
	CloseTimeout time.Duration
	// MaxMessageBytes bounds one message of a client. Default 64 KiB.
	MaxMessageBytes int
	// MaxFrameBytes bounds one frame. 0 means MaxMessageBytes.
	MaxFrameBytes int
	// Compression offers permessage-deflate without context takeover, RFC
	// 7692. Default off: it costs a compression per publication and protocol,
	// and inflating what clients send. A message is bounded by MaxMessageBytes
	// both as sent and inflated.
	Compression bool
	// Files is how many files the process may have open, 0 without a limit. Default
	// admission.FileLimit.
	Files int
	// Limits are what admission refuses beyond.
	Limits admission.Limits
	// ProxyFrom are the addresses of balancers that send a PROXY protocol
	// header before each connection; one without it is refused. From
	// any other address such a header is not HTTP, and gets 400. Default none.
	ProxyFrom []netip.Prefix
	// ForwardedFrom are the addresses of proxies whose X-Forwarded-For header names
	// the client. From any other address it is ignored. Default none.
	ForwardedFrom []netip.Prefix
	// PublicURLs says that the operator has configured the URLs of nodes, so they are valid
	// behind a proxy too. Otherwise a client that came through a proxy is not told any.
	PublicURLs bool
	// Paths are patterns of what may follow the tenant in the path of a client, for
	// names.MatchPath. Default none.
	Paths []string
	// TLS ends TLS in this process. Nil serves plain TCP. With h2 among its NextProtos,
	// clients may choose HTTP/2.
	TLS *tls.Config
	// HTTP3 has the server serve HTTP/3, too: see Server.ServeHTTP3. It needs TLS.
	HTTP3 bool
	// Fallback serves HTTP requests that are not for /ws/. Nil answers 404.
	Fallback http.Handler
	// NodeID and ClusterID are what other nodes call this one, where clients
	// are relayed between them.
	NodeID, ClusterID string
	// Placement is what becomes of a client whose session lives on another node:
	// PlaceRelay, the default, passes its bytes on; PlaceRedirect sends it there,
	// for clients that follow; PlaceAccept serves it here. Without Deps.Placer
	// every session is here.
	Placement string
	// PeekTimeout is how long a client may take to send connect before its
	// session is made here. Default 10s. It should be actors' ConnectTimeout,
	// which counts from the handshake as well.
	PeekTimeout time.Duration
	// RelayTimeout bounds opening a stream to another node. Default 2s: then the
	// client is served here.
	RelayTimeout time.Duration
	// NameSockets has Conn.SocketEnded say what the kernel calls each socket, for
	// tcpend/probe. Default off.
	NameSockets bool
	// RelayStall is how long a relayed client may take no bytes while some wait.
	// Default 1m. It must be above ping interval plus pong timeout, by which a
	// client that is gone is found.
	RelayStall time.Duration
}

// DefaultConfig has every default.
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

// Validate reports the first field that cannot work, with its value and range.
func (c Config) Validate() error {
	bad := func(field string, value any, want string) error {
		return fmt.Errorf("edge: %s %v: want %s", field, value, want)
	}
	switch {
	case c.Engine != "auto" && c.Engine != "goroutine" && c.Engine != "poll":
		return bad("Engine", c.Engine, `"auto", "poll" or "goroutine"`)
	case c.Engine == "poll" && !pollSupported:
		return bad("Engine", c.Engine, `"goroutine": this system has no epoll`)
	case c.Engine == "poll" && c.TLS != nil:
		return bad("Engine", c.Engine, `"goroutine" with TLS, or TLS ended in front`)
	case c.HTTP3 && c.TLS == nil:
		return bad("HTTP3", c.HTTP3, "false without TLS")
	case c.HeaderTimeout <= 0:
		return bad("HeaderTimeout", c.HeaderTimeout, "above 0")
	case c.MaxHeaderBytes < 256 || c.MaxHeaderBytes > 1<<20:
		return bad("MaxHeaderBytes", c.MaxHeaderBytes, "256 to 1 MiB")
	case c.CloseTimeout <= 0:
		return bad("CloseTimeout", c.CloseTimeout, "above 0")
	case c.MaxMessageBytes < 128 || c.MaxMessageBytes > 64<<20:
		return bad("MaxMessageBytes", c.MaxMessageBytes, "128 to 64 MiB")
	case c.MaxFrameBytes < 0 || c.MaxFrameBytes > c.MaxMessageBytes:
		return bad("MaxFrameBytes", c.MaxFrameBytes, fmt.Sprintf("0 to MaxMessageBytes %d", c.MaxMessageBytes))
	}
	if err := c.validatePlacement(); err != nil {
		return err
	}
	return c.Limits.Validate()
}

func (c Config) validatePlacement() error {
	bad := func(field string, value any, want string) error {
		return fmt.Errorf("edge: %s %v: want %s", field, value, want)
	}
	switch {
	case c.Placement != PlaceRelay && c.Placement != PlaceRedirect && c.Placement != PlaceAccept:
		return bad("Placement", fmt.Sprintf("%q", c.Placement), `"relay", "redirect" or "accept"`)
	case c.PeekTimeout <= 0:
		return bad("PeekTimeout", c.PeekTimeout, "above 0")
	case c.RelayTimeout <= 0:
		return bad("RelayTimeout", c.RelayTimeout, "above 0")
	case c.RelayStall <= 0:
		return bad("RelayStall", c.RelayStall, "above 0")
	}
	return nil
}

func (c Config) frameLimits(deflate bool) frame.Limits {
	return frame.Limits{Role: frame.Server, MaxMessageBytes: c.MaxMessageBytes, MaxFrameBytes: c.MaxFrameBytes, AllowCompressed: deflate}
}
