package admission

import (
	"fmt"

	"hawser/proto/origin"
)

// Default values for Limits.
const (
	DefaultMaxConns    = 100_000
	DefaultAcceptBurst = 2000
)

// Limits controls which connections a node accepts. The limits can be changed at run time.
type Limits struct {
	// MaxConns is the maximum number of open sockets, including those in the handshake. The
	// default is 100,000. If it is 0, only the system's limits apply.
	MaxConns int
	// MaxConnsPerIP is the maximum number of sockets per client address. An IPv6 /64 counts
	// as one address. 0 means no limit.
	MaxConnsPerIP int
	// AcceptRate is the maximum number of new sockets per second, and AcceptBurst is the
	// burst size. An AcceptRate of 0, the default, means no limit. AcceptBurst defaults to 2000.
	AcceptRate, AcceptBurst int
	// Origins lists the web origins that may connect, in the syntax of origin.Rule. If it
	// is empty, only pages on the same host may connect.
	Origins []string
	// Open indicates that the listener uses a loopback address and that clients can connect
	// without a token. To prevent DNS rebinding, the Host header must then refer to the
	// local machine, unless a rule in Origins explicitly allows the page's host.
	Open bool
	// Hosts lists the operator's own host names, which Open accepts like a local name.
	Hosts []string
}

// DefaultLimits returns Limits with all default values.
func DefaultLimits() Limits {
	return Limits{MaxConns: DefaultMaxConns, AcceptBurst: DefaultAcceptBurst}
}

// Validate returns an error that describes the first invalid field, including its value and
// the accepted range.
func (l Limits) Validate() error {
	switch {
	case l.MaxConns < 0:
		return fmt.Errorf("admission: invalid MaxConns %d: must not be negative", l.MaxConns)
	case l.MaxConnsPerIP < 0:
		return fmt.Errorf("admission: invalid MaxConnsPerIP %d: must not be negative", l.MaxConnsPerIP)
	case l.AcceptRate < 0:
		return fmt.Errorf("admission: invalid AcceptRate %d: must not be negative", l.AcceptRate)
	case l.AcceptRate > 0 && l.AcceptBurst < 1:
		return fmt.Errorf("admission: invalid AcceptBurst %d: must be at least 1 when AcceptRate is set", l.AcceptBurst)
	}
	for _, o := range l.Origins {
		if _, err := origin.ParseRule(o); err != nil {
			return fmt.Errorf("admission: invalid Origins entry %q: expected %w", o, err)
		}
	}
	return nil
}
