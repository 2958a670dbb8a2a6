package actors

import (
	"sync"
	"sync/atomic"

	"hawser/actors/session"
)

// limitSettings holds the configuration with the limits that are in effect. It is immutable.
type limitSettings struct {
	Config
	sessions *session.Settings
}

func (s *settings) limits() *limitSettings { return s.current.Load() }

func (s *settings) storeLimits(c Config) {
	c.Variants = new(sync.Map)
	s.current.Store(&limitSettings{c, session.NewSettings(c.Config, s.rule, s.degradedReason)})
}

// SetLimits applies the paths, the resume window and the per-connection limits of next, which must be
// valid. An open connection keeps the limits that were advertised to its client.
func (s *System) SetLimits(next Config) {
	s.config.changing.Lock()
	defer s.config.changing.Unlock()
	c := s.config.limits().Config
	c.Version++
	c.Paths, c.ResumeWindow = next.Paths, next.ResumeWindow
	c.OutboxBytes, c.RecoveryBytes = next.OutboxBytes, next.RecoveryBytes
	c.MaxMessageBytes, c.MaxChannels, c.MaxRPCInFlight = next.MaxMessageBytes, next.MaxChannels, next.MaxRPCInFlight
	c.RateMessages, c.RateBurst, c.RateBytes = next.RateMessages, next.RateBurst, next.RateBytes
	s.config.storeLimits(c)
	s.config.setRules(*s.config.rules.Load()) // rebuilds the settings of the tenants with scoped rules
}

// loginGate ensures that each login is decided by one configuration. A login consults the
// Authenticator, the Decider, the Filters and the Router at different times, so a mixture of their old
// and new settings could admit a client that neither configuration admits.
type loginGate struct {
	changes atomic.Uint64 // odd while logins are held; written while mu is held

	mu   sync.Mutex
	held map[*Conn]session.Authenticate // guarded by mu; a connection has at most one login in progress
}

// repeatLogin makes a connection start a login or a refresh again. The session never sees this event.
type repeatLogin struct {
	session.Event
	login session.Authenticate
}

// HoldLogins delays all logins and token refreshes until release is called. Those in progress are
// then repeated. Hold the logins while changing any settings that decide them. Calls must not overlap.
func (s *System) HoldLogins() (release func()) {
	g := &s.logins.gate
	g.advance(map[*Conn]session.Authenticate{})
	return func() {
		for c, e := range g.advance(nil) {
			c.send(repeatLogin{login: e})
		}
	}
}

// advance begins or ends a hold, and returns the logins that were held until now.
func (g *loginGate) advance(next map[*Conn]session.Authenticate) (held map[*Conn]session.Authenticate) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.changes.Add(1)
	held, g.held = g.held, next
	return held
}

// enter returns the value of g.changes with which a login begins. If ok is false, the login is held.
func (g *loginGate) enter(c *Conn, e session.Authenticate) (changes uint64, ok bool) {
	if changes = g.changes.Load(); changes%2 == 0 {
		return changes, true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held != nil {
		g.held[c] = e
	}
	return g.changes.Load(), g.held == nil
}
