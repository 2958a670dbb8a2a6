package admission

import (
	"fmt"

	"hawser/proto/origin"
)

// Defaults of Limits.
const (
	DefaultMaxConns   = 100_000
	DefaultAcceptRate = 2000
)

// Limits bound what a node accepts. They may change while it runs.
type Limits struct {
	// MaxConns is the most sockets at a time, handshakes included. Default
	// 100 000. 0 leaves it to the system.
	MaxConns int
	// MaxConnsPerIP is the most per client address, an IPv6 /64 counting as
	// one. 0 means no limit.
	MaxConnsPerIP int
	// AcceptRate and AcceptBurst bound new sockets per second. Default 2000
	// each. Rate 0 means no limit.
	AcceptRate, AcceptBurst int
	// Origins are the pages that may connect, each an origin.Rule. Empty allows
	// pages of the same host.
	Origins []string
	// Open says that clients need no token and only this machine reaches the
	// listener: then a page must also have come here under a name of this
	// machine, unless a rule names its host.
	Open bool
}

// DefaultLimits has every default.
func DefaultLimits() Limits {
	return Limits{MaxConns: DefaultMaxConns, AcceptRate: DefaultAcceptRate, AcceptBurst: DefaultAcceptRate}
}

// Validate reports the first field that cannot work, with its value and range.
func (l Limits) Validate() error {
	switch {
	case l.MaxConns < 0:
		return fmt.Errorf("edge: MaxConns %d: want 0 or more", l.MaxConns)
	case l.MaxConnsPerIP < 0:
		return fmt.Errorf("edge: MaxConnsPerIP %d: want 0 or more", l.MaxConnsPerIP)
	case l.AcceptRate < 0:
		return fmt.Errorf("edge: AcceptRate %d: want 0 or more", l.AcceptRate)
	case l.AcceptRate > 0 && l.AcceptBurst < 1:
		return fmt.Errorf("edge: AcceptBurst %d: want 1 or more with AcceptRate", l.AcceptBurst)
	}
	for _, o := range l.Origins {
		if _, err := origin.ParseRule(o); err != nil {
			return fmt.Errorf("edge: Origins %q: want %w", o, err)
		}
	}
	return nil
}
