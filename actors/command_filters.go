package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
)

// These events return a command to the connection's actor after the filters have run. They never
// reach the session.
type (
	filteredRPC struct {
		session.Event
		request session.Request
	}
	flushedControl struct {
		session.Event
		control session.ControlStream
	}
)

func (s *System) isFiltered(point ports.FilterPoint, name string) bool {
	return s.filters != nil && s.filters.Covers(point, name)
}

// isChannelFiltered implements session.Config.IsFiltered with the given filters.
func isChannelFiltered(filters ports.Filters) func(subscribe bool, channel string) bool {
	return func(subscribe bool, channel string) bool {
		if subscribe {
			return filters.Covers(ports.FilterSubscribe, channel)
		}
		return filters.Covers(ports.FilterPublish, channel)
	}
}

// approveLogin calls the connect hook and then the filters. It skips the hook only if the
// Authenticator has accepted the client, because the tenant's settings may have changed since the
// login began.
func (s *System) approveLogin(l ports.LoginRequest, done func(ports.Identity, error)) {
	filter := func(id ports.Identity, err error) {
		if err != nil || !s.isFiltered(ports.FilterConnect, "") {
			done(id, err)
			return
		}
		l.Identity = id
		s.filters.Connect(l, done)
	}
	if l.Verified && s.connectHookOf(l.Tenant, l.RawPath()) == ports.ConnectHookOff {
		filter(l.Identity, nil)
		return
	}
	s.decider.Connect(l, filter)
}

// decidePublish runs the filters and then the publish hook, so that the backend receives only the
// data that the filters have passed.
func (c *Conn) decidePublish(q ports.DecisionRequest, needsHook bool, done func(session.Decided)) {
	s := c.system
	decide := func(filtered []byte, err error) {
		if err != nil || !needsHook {
			done(session.Decided{Data: filtered, Err: err})
			return
		}
		if filtered != nil {
			q.Data = filtered
		}
		c.askBackend(q, func(d session.Decided) {
			if d.Data == nil {
				d.Data = filtered
			}
			done(d)
		})
	}
	if s.isFiltered(ports.FilterPublish, q.Channel) {
		s.filters.Decide(q, decide)
	} else {
		decide(nil, nil)
	}
}

// filterSubscribe passes an authorized subscribe command through the filters, and sends the
// result to the session.
func (c *Conn) filterSubscribe(q ports.DecisionRequest, d session.Decided) {
	if d.Err != nil || !c.system.isFiltered(ports.FilterSubscribe, q.Channel) {
		c.send(d)
		return
	}
	if d.Permit != nil && d.Permit.User != "" {
		q.User = d.Permit.User
	}
	c.system.filters.Decide(q, func(_ []byte, err error) {
		d.Err = err
		c.send(d)
	})
}

// filterRPC starts an RPC after the filters have passed it.
func (c *Conn) filterRPC(e session.Request) {
	if !c.system.isFiltered(ports.FilterRPC, e.Method) {
		c.startRPC(e)
		return
	}
	c.system.filters.Call(
		ports.Call{Tenant: c.tenant, Session: c.sessionID, User: c.user, Method: e.Method, Path: e.Path, Data: e.Data},
		func(data []byte, err error) {
			if err != nil {
				c.post(session.Responded{ID: e.ID, Err: err})
				return
			}
			if data != nil {
				e.Data = data
			}
			c.post(filteredRPC{request: e})
		},
	)
}

// startFilteredRPC starts only a unary RPC on a closing connection, whose streams have been ended.
func (c *Conn) startFilteredRPC(e session.Request) {
	isWrite := e.Stream == 0 && c.established.Load() && !c.session.HasCanceledWrites()
	if isWrite || !c.isClosing() {
		c.startRPC(e)
	}
}

// orderControl keeps a flow control command behind its RPC, which may still be in the filters.
func (c *Conn) orderControl(e session.ControlStream) {
	if !c.system.isFiltered(ports.FilterRPC, "") {
		c.controlStream(e)
		return
	}
	c.system.filters.Flush(c.tenant, c.sessionID, func() { c.send(flushedControl{control: e}) })
}
