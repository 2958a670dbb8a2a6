package actors

import (
	"slices"

	"hawser/proto/cause"
)

// A connection that has lost its session to a newer one keeps delivering while its client moves, and a connection that
// has ended may still be finishing its writes. No call lists such a connection, but every removal must reach it. Both
// states are brief, so there are only a few.

// supersede takes the session from c. The caller holds d.mu.
func (d *directory) supersede(c *Conn) {
	d.unlink(c)
	d.setSuperseded(c, true)
}

// setSuperseded adds c to the superseded connections or removes it. The caller holds d.mu.
func (d *directory) setSuperseded(c *Conn, isSuperseded bool) {
	conns := slices.DeleteFunc(d.superseded[c.sessionID], func(other *Conn) bool { return other == c })
	if isSuperseded {
		conns = append(conns, c)
	}
	if len(conns) == 0 {
		delete(d.superseded, c.sessionID)
	} else {
		d.superseded[c.sessionID] = conns
	}
}

// noteSuperseded records a finishing connection, or an imported one that has lost its session.
func (d *directory) noteSuperseded(c *Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setSuperseded(c, true)
}

// forgetSuperseded removes a connection that has ended and has no unfinished writes.
func (d *directory) forgetSuperseded(c *Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setSuperseded(c, false)
}

// supersededConns returns the superseded connections of a session, or else of a user.
func (d *directory) supersededConns(tenant, user, session string) (conns []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if session != "" {
		conns = slices.Clone(d.superseded[session])
	} else if user != "" {
		for _, ofSession := range d.superseded {
			for _, c := range ofSession {
				if c.user == user {
					conns = append(conns, c)
				}
			}
		}
	}
	return slices.DeleteFunc(conns, func(c *Conn) bool { return c.tenant != tenant })
}

// closeSuperseded closes the superseded connections of a session, or else of a user.
func (s *System) closeSuperseded(tenant, user, session string, code cause.Code) {
	for _, c := range s.directory.supersededConns(tenant, user, session) {
		c.Kick(code, 0)
	}
}
