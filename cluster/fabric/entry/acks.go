package entry

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
)

// In a cluster without tenants, a stream normally sends its acknowledgement straight to the backend. This file handles
// the others. Their reply subject says all that the node must know, so nothing waits for them, and a flood of
// publications slows its backend down instead of filling a table.

// listenForAcks subscribes to the subjects that replyFor returns. Closing the connection ends the subscription.
func (r *Router) listenForAcks() error {
	if r.cfg.Writer == nil {
		return nil
	}
	_, err := r.endpoint.Control.Connection.Subscribe(r.ackInbox+">", r.handleAck)
	return err
}

// replyFor returns the subject on which a stream must acknowledge p. That is this node's inbox if the backend is in
// another NATS account, or if it would not learn that an indirect stream has rejected the publication.
func (r *Router) replyFor(p publication, isIndirect bool) string {
	switch {
	case bus.CrossesAccounts(p.inbox):
		return r.ackInbox + p.tenant + "." + p.inbox
	case p.inbox == "" && isIndirect:
		return r.ackInbox + p.tenant
	}
	return p.inbox
}

// handleAck receives a stream's acknowledgement, or the server's notice that no stream is listening.
func (r *Router) handleAck(m *nats.Msg) {
	tenant, inbox, _ := strings.Cut(strings.TrimPrefix(m.Subject, r.ackInbox), ".")
	if inbox != "" && !bus.CrossesAccounts(inbox) {
		r.endpoint.Foreign.Add(1)
		return
	}
	var why *status.Error
	if len(m.Data) == 0 {
		why = status.ErrNoStream
	}
	p := publication{Msg: &nats.Msg{Subject: r.subjects.Pub + tenant + ".>"}, tenant: tenant, inbox: inbox}
	r.acknowledge(p, m.Data, why)
}

// acknowledge passes the result of a write to the backend, or logs a failure that the backend would not notice.
func (r *Router) acknowledge(p publication, ack []byte, why *status.Error) {
	switch {
	case why != nil:
		r.refuse(p, why)
	case p.inbox != "":
		r.endpoint.Respond(p.inbox, string(ack))
	default:
		a, err := writes.ReadAck(r.subjects, ack, nil)
		if rejection, ok := errors.AsType[*status.Error](err); ok && a.Error != nil {
			r.logFailure(p.Subject, rejection)
		}
	}
}
