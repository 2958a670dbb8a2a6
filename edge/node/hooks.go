package node

import (
	"errors"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/fabric/status"
	"hawser/edge/backend/hooks"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// openHooks creates the client for the hooks of the application. decider is nil without hooks.url.
func (n *Node) openHooks(cfg config.Config, m *metrics.Metrics) (decider ports.Decider, err error) {
	h := cfg.Hooks
	if h.URL == "" {
		return nil, nil
	}
	failing := n.lasting.New(conditions.Kind{Began: "hook requests are failing", Over: "hook requests are no longer failing", Quiet: time.Minute},
		"url", names.RedactURLs(h.URL), "outage", h.Outage)
	n.hooks, err = hooks.New(hooks.Config{URL: h.URL, Token: h.Token.Reveal(), Timeout: h.Timeout, MaxInFlight: h.MaxInFlight,
		AllowOutage: h.Outage == config.AllowOutage, Ask: n.askByNATS, Headers: h.Headers, Methods: h.RPC, ClaimFilter: n.verifier, Log: n.lasting.Slog(),
		// Only sessions cause requests, so the system exists by then.
		Claims: func(session string) []byte { return n.system.PrivateClaims(session) }}, m, func(err error) { failing.Report(err) })
	return n.hooks, err
}

// askByNATS implements hooks.Ask.
func (n *Node) askByNATS(subject, trace string, data []byte, done func([]byte, error)) {
	n.fabric.Question(subject, trace, data, func(reply []byte, err error) { done(reply, classifyNATSError(err)) })
}

// classifyNATSError separates the errors of the node from the errors of the service. Several of
// them have the code 503, but a full queue is no outage: clients can fill it.
func classifyNATSError(err error) error {
	e, ok := errors.AsType[*status.Error](err)
	if !ok || e.FromService || e.Code == status.CodeTooLarge {
		return err
	}
	reason := hooks.Invalid
	switch {
	case e == status.ErrRequestsFull, e == status.ErrPublishFull, e == status.ErrStopping:
		reason = hooks.Busy
	case e == status.ErrDown:
		reason = hooks.Unreachable
	case e.Code == status.CodeUnavailable: // no responders
		reason = hooks.Unavailable
	case e.Code == status.CodeTimeout:
		reason = hooks.Timeout
	}
	return &hooks.Failure{Reason: reason, Err: errors.New(e.Message)}
}

// hookTrouble returns a recent failure if a hook is failing, and nil otherwise.
func (n *Node) hookTrouble(now time.Time) error {
	if n.hooks == nil {
		return nil
	}
	return n.hooks.Trouble(now)
}

// closeHooks ends the questions under way, while there are actors to hear of it.
func (n *Node) closeHooks() {
	if n.hooks != nil {
		n.hooks.Close()
	}
}

// answerer has the application answer the calls of clients that hooks.rpc names. Services
// on NATS answer the others.
type answerer struct {
	ports.Broker
	hooks *hooks.Client
}

// Request implements actors.Broker.
func (a answerer) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if a.hooks.Answers(method) {
		a.hooks.Request(tenant, method, user, session, path, trace, data, done)
		return
	}
	a.Broker.Request(tenant, method, user, session, path, trace, data, done)
}

// forget has the application asked again about a user, or the session of an anonymous client.
func (n *Node) forget(tenant, user, session string) {
	if n.hooks != nil {
		n.hooks.Forget(tenant, user, session)
	}
	n.system.InvalidateApprovals(tenant, user, session)
}
