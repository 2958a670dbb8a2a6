package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
)

// restoreAccount asks the actor to record its connection again. The session does not see it.
type restoreAccount struct{ session.Event }

// RestoreAccounts tells the Journal which connections are still open, after other nodes have
// recorded them as lost. Any goroutine may call it.
func (s *System) RestoreAccounts() {
	for _, c := range s.Snapshot() {
		c.send(restoreAccount{})
	}
}

// restoreAccount runs in the actor, so the Journal never gets it after Closed.
func (c *Conn) restoreAccount() {
	if c.account == nil || !c.session.IsOpen() {
		return
	}
	s := c.system
	s.journal.Open(ports.Opening{Speaker: c.speaker(), Claims: s.private.claims(c), Resumed: true, From: s.config.Node, Restores: c.account}, func(error) {})
}
