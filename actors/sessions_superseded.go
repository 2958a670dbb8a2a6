package actors

import "hawser/proto/cause"

// A connection that has lost its session to a newer one keeps delivering while its client moves. No call lists it
// any longer, but every removal must reach it. Clients close such a connection at once, so there are only a few.

// supersede takes the session from c. The caller holds d.mu.
func (d *directory) supersede(c *Conn) {
	d.unlink(c)
	d.superseded[c] = struct{}{}
}

// noteSuperseded records an imported connection that has lost its session.
func (d *directory) noteSuperseded(c *Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.superseded[c] = struct{}{}
}

// supersededConns returns the superseded connections of a session, or else of a user.
func (d *directory) supersededConns(tenant, user, session string) (conns []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.superseded {
		isOfUser := session == "" && user != "" && c.user == user
		if c.tenant == tenant && (c.sessionID == session || isOfUser) {
			conns = append(conns, c)
		}
	}
	return conns
}

// closeSuperseded closes the superseded connections of a session, or else of a user.
func (s *System) closeSuperseded(tenant, user, session string, code cause.Code) {
	for _, c := range s.directory.supersededConns(tenant, user, session) {
		c.Kick(code, 0)
	}
}
