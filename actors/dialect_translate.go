package actors

import (
	"sync"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// translated is the transport of a connection that speaks a dialect. It wraps the socket's
// transport, so that other connections need no memory for a translator.
type translated struct {
	ports.Transport
	mu         sync.Mutex
	translator ports.Translator // guarded by mu
	lastBeat   uint32           // value of System.millis at the last heartbeat; owned by the shard actor
	// heldBytes is the size of the recovered publications that the translator keeps during a hold. The shard actor owns it.
	heldBytes int32
	// The client has missed publications with history and cannot be told; owned by the shard actor.
	hasGap bool
	// isLoginChecked is set when the login deadline of a raw path has passed. The shard actor owns it.
	isLoginChecked bool
}

// dialect returns the connection's dialect, or nil if it speaks one of hawser's own protocols.
func (c *Conn) dialect() ports.Dialect { return c.system.dialects.of(c.wire.Protocol) }

// translated returns the state of the connection's dialect, or nil if it speaks one of hawser's
// own protocols.
func (c *Conn) translated() *translated {
	if !c.wire.Protocol.IsDialect() {
		return nil
	}
	return c.transport.(*translated)
}

func newTranslator(d ports.Dialect, tenant string, h ports.Handshake) ports.Translator {
	if raw, ok := d.(ports.RawDialect); ok {
		return raw.NewLink(h.Raw.Approval.Identity, h.Path)
	}
	return d.NewTranslator(tenant)
}

// translate calls the connection's translator and returns the results without applying them.
func (c *Conn) translate(call func(ports.Translator, *ports.Translation)) *ports.Translation {
	t, limits := c.translated(), c.system.config.limits()
	out := &ports.Translation{
		Now:         c.system.clock.Now(),
		MaxCalls:    limits.MaxRPCInFlight,
		MaxChannels: limits.MaxChannels,
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	call(t.translator, out)
	c.logTranslated(out.Refusals)
	return out
}

// outputOf applies a translation's Hold and Release fields. It returns the frame that the
// caller must queue, which is empty if there is nothing left to send.
func (c *Conn) outputOf(out *ports.Translation) *outbox.Frame {
	f := c.system.framer.Data(c.wire, out.Messages...)
	switch {
	case out.Release:
		c.out.Release(f)
		c.shard.send(flushRequest{c})
		return outbox.NewFrame(nil)
	case out.Hold:
		c.out.Hold()
	}
	return f
}

// followUp runs a translation's commands, and then applies its Close field.
func (c *Conn) followUp(out *ports.Translation) {
	if len(out.Commands) > 0 {
		c.send(session.Issued{Messages: out.Commands})
	}
	if out.Close != 0 {
		c.shard.send(closeRequest{c, out.Close, out.KeepsWrites}) // the shard queues its current message for the client first
	}
}

// runTranslator calls the connection's translator and applies all results. It may be called
// from any goroutine.
func (c *Conn) runTranslator(call func(ports.Translator, *ports.Translation)) {
	if c.stopped.Load() {
		return
	}
	defer c.closeOnPanic()
	out := c.translate(call)
	c.sendOutput(out)
	c.followUp(out)
}

func (c *Conn) sendOutput(out *ports.Translation) {
	if first, _ := c.put(c.outputOf(out)); first {
		c.flush()
	}
}

// receiveTranslated passes a data message from the client through its translator.
func (c *Conn) receiveTranslated(text bool, payload []byte) {
	if c.stopped.Load() || c.out.Sealed() {
		return
	}
	defer c.closeOnPanic()
	if d := c.raw(); d != nil {
		c.Touch()
		d.Receive(rawConn{c}, text, payload)
		return
	}
	out := c.translate(func(t ports.Translator, out *ports.Translation) { t.FromClient(payload, out) })
	c.sendOutput(out)
	c.receive(session.Received{Messages: out.Commands, Bytes: len(payload)})
	out.Commands = nil
	c.followUp(out)
}

// encode returns the frame for a message that is addressed to c alone. For a dialect, the
// frame holds any number of WebSocket messages, and the caller must queue it.
func (c *Conn) encode(m *clientv1.ServerMessage) *outbox.Frame {
	return c.encodeReply(ports.Reply{Message: m})
}

func (c *Conn) encodeReply(r ports.Reply) (f *outbox.Frame) {
	if r.Message == nil {
		return outbox.NewFrame(nil)
	}
	if !c.wire.Protocol.IsDialect() {
		return c.system.encoder.Message(c.wire, r.Message)
	}
	f = outbox.NewFrame(nil) // the result if the translator panics
	defer c.closeOnPanic()
	r.Message, r.Binary = c.system.config.forDelivery(r.Message)
	if len(r.Recovered) > 0 {
		binary, text := c.system.config.dataForm(r.Message.GetSubscribed().GetChannel())
		r.Recovered, r.Binary = codec.AllForDelivery(r.Recovered, text), binary
	}
	out := c.translate(func(t ports.Translator, out *ports.Translation) { t.ToClient(r, out) })
	f = c.outputOf(out)
	c.followUp(out)
	return f
}

// lastFrames returns the frames that close the connection.
func (c *Conn) lastFrames(disconnect *clientv1.ServerMessage, e session.Close) (message, closing *outbox.Frame) {
	d := c.dialect()
	if d == nil {
		return c.system.encoder.Message(c.wire, disconnect), c.system.encoder.Close(e.Code)
	}
	out := c.translate(func(t ports.Translator, out *ports.Translation) {
		t.ToClient(ports.Reply{Message: disconnect}, out)
	})
	farewell := d.Farewell(e.Code)
	if out.Farewell != nil {
		farewell = *out.Farewell
	}
	if farewell.Message != nil {
		out.Send(farewell.Message)
	}
	return c.system.framer.Data(c.wire, out.Messages...), c.system.framer.CloseWith(farewell.Code, farewell.Reason)
}

// verify checks the token of a connect or refresh command.
func (c *Conn) verify(token string, done func(ports.Identity, error)) {
	if d := c.dialect(); d != nil && !c.IsRaw() {
		d.Verify(ports.Credential{Tenant: c.tenant, Session: c.sessionID, User: c.user, Token: token}, done)
		return
	}
	c.system.authenticator.Verify(c.tenant, token, done)
}

// isHeartbeatDue reports whether the translator's Heartbeat must be called.
// The interval is shorter than the ping interval, so that a client that answers
// heartbeats does not also need WebSocket pings. Only the shard actor calls it.
func (c *Conn) isHeartbeatDue(now uint32) bool {
	t := c.translated()
	return t != nil && !c.IsRaw() && c.established.Load() && int32(now-t.lastBeat) >= c.system.timeouts.ping/4*3
}
