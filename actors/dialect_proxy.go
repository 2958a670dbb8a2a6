package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
)

// proxy returns the connection's dialect if it is a ports.Proxy, and nil otherwise.
func (c *Conn) proxy() ports.Proxy {
	p, _ := c.dialect().(ports.Proxy)
	return p
}

// findProxy returns the first dialect that is a ports.Proxy, or nil.
func findProxy(all []ports.Dialect) ports.Proxy {
	for _, d := range all {
		if p, ok := d.(ports.Proxy); ok {
			return p
		}
	}
	return nil
}

// isRestricted reports whether ports.Proxy.Withhold applies to the connection.
func (c *Conn) isRestricted() bool {
	p := c.system.proxy
	return p != nil && p.Restricts(c.tenant) && c.proxy() == nil
}

// peer implements ports.Peer.
func (c *Conn) peer(call func(ports.Translator, *ports.Translation)) {
	if c.wire.Protocol.IsDialect() {
		c.runTranslator(call)
	}
}

// writePeer is the ports.Peer for a write. The proxy needs the translator's details of the client even if the
// connection has ended meanwhile.
func (c *Conn) writePeer(call func(ports.Translator, *ports.Translation)) {
	if !c.wire.Protocol.IsDialect() {
		return
	}
	defer c.closeOnPanic()
	out := c.translate(call)
	if !c.stopped.Load() {
		c.sendOutput(out)
	}
	c.followUp(out)
}

func (c *Conn) introduce(e session.Authenticate) ports.Introduction {
	if p := c.proxy(); p != nil && !e.Refresh {
		return p.Introduce(c.peer, c.session.Handshake())
	}
	return ports.Introduction{}
}

// authenticateByProxy is the part of authenticate for a client that a proxy identifies or renews.
// The proxy takes the place of the token, so the connect hook and the filters still apply.
func (c *Conn) authenticateByProxy(e session.Authenticate, changes uint64, intro ports.Introduction) {
	s, sessionID := c.system, c.system.newSessionID(c.tenant)
	login := c.newLoginRequest(e, intro)
	var renewal *ports.LoginRequest
	if intro.Renews {
		renewal = &ports.LoginRequest{Tenant: c.tenant, ByProxy: true}
	}
	approve := func(verified ports.Identity, err error) {
		if err != nil {
			c.finishLogin(e, changes, session.Verified{Err: err}, nil)
			return
		}
		login.Identity, login.Verified = verified, true
		s.requestApproval(login, sessionID, func(id ports.Identity, epoch uint64, err error) {
			id.Issued, id.SessionID = verified.Issued, sessionID
			if !id.Expires.Equal(verified.Expires) { // the proxy must not extend a limit that the hook or a filter has set
				renewal = nil
			}
			c.finishLogin(e, changes, session.Verified{Identity: id, Epoch: epoch, Err: err}, renewal)
		})
	}
	if intro.Identifies {
		c.proxy().Connect(c.peer, login, sessionID, approve)
	} else {
		c.verify(e.Token, approve)
	}
}

// renewByProxy is like renewLogin. The refresh hook and the filters see the result as a new token.
func (c *Conn) renewByProxy(request ports.LoginRequest, before ports.Identity) {
	request.Identity, request.Refresh, request.Verified = before, true, true
	c.proxy().Renew(c.peer, request, c.sessionID, func(id ports.Identity, err error) {
		if err != nil {
			return // the connection expires
		}
		request.Identity = id
		c.system.approveLogin(request, func(id ports.Identity, err error) {
			if err == nil && id.User == before.User {
				id.Subscribe, id.Publish = before.Subscribe, before.Publish // each approval appends to these lists
				c.send(renewed{identity: id})
			}
		})
	})
}

// askBackend passes a command to the proxy that guards its channel, or else to the hooks.
func (c *Conn) askBackend(q ports.DecisionRequest, done func(session.Decided)) {
	peer := c.writePeer
	if q.Subscribe {
		peer = c.peer
	}
	for _, d := range c.system.dialects {
		if p, ok := d.(ports.Proxy); ok && p.Decide(peer, q, done) {
			return
		}
	}
	c.system.decider.Decide(q, func(data []byte, err error) { done(session.Decided{Data: data, Err: err, ByHook: true}) })
}

// callProxy reports whether the connection's proxy has taken an RPC.
func (c *Conn) callProxy(e session.Request) bool {
	p := c.proxy()
	return p != nil && !e.Unauthenticated && p.Call(c.writePeer, ports.Call{
		ID:      e.ID,
		Tenant:  c.tenant,
		Session: c.sessionID,
		User:    c.user,
		Trace:   e.Trace,
		Data:    e.Data,
		Respond: func(a ports.Response) { c.forwardResponse(e.ID, a) },
	})
}

// ExplainClose calls ports.Proxy.ExplainClose for one session, or for all sessions of the user if
// sessionID is empty. It returns the number of sessions.
func (s *System) ExplainClose(tenant, user, sessionID string, f ports.Farewell) (sessions int) {
	conns := []*Conn{s.directory.session(tenant, sessionID)}
	if sessionID == "" {
		conns = s.directory.userConns(tenant, user)
	}
	for _, c := range conns {
		if c != nil && c.proxy() != nil {
			c.proxy().ExplainClose(c.peer, f)
			sessions++
		}
	}
	return sessions
}
