package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// fateTopic is a FateAsk, answered with a FateAnswer.
const fateTopic = ".fate"

// ownFate returns what became of a publication on this node.
func (r *Registry) ownFate(ask *clusterv1.FateAsk) *clusterv1.FateAnswer {
	listeners, at := r.System.Listeners(ask.GetTenant(), ask.GetChannel())
	fate := r.System.FateOf(ask.GetTenant(), ask.GetChannel(), ask.GetSeq())
	return &clusterv1.FateAnswer{Subscribers: uint64(listeners), ReadSeq: at.GetSeq(), Known: fate.Known, Reached: uint32(fate.Reached), Missed: uint32(fate.Missed),
		Filtered: uint32(fate.Filtered)}
}

// Message implements admin.Tracer.
func (r *Registry) Message(ctx context.Context, tenant, channel string, seq uint64, id string) (*api.MessageTrace, error) {
	stored, err := r.Fabric.Stored(ctx, tenant, channel, seq, id)
	switch {
	case err != nil:
		return nil, fabricError(err)
	case stored.Seq == 0:
		what := fmt.Sprintf("publication %d", seq)
		if seq == 0 {
			what = fmt.Sprintf("publication with the id %q", id)
		}
		return nil, api.Errorf(api.ReasonNotFound, "channel %s of %s keeps no %s: it never was, or was removed by the limits of the channel; hawser explain channel has what is kept", channel, tenant, what)
	}
	m := &api.MessageTrace{Tenant: tenant, Channel: channel, Seq: stored.Seq, Stored: stored.Time, Stream: stored.Stream, Bytes: stored.Bytes,
		Sender: stored.Sender, MessageID: stored.ID, Nodes: []api.MessageNode{}}
	answers, unanswered := askAll(ctx, r, r.nodes(), fateTopic, &clusterv1.FateAsk{Tenant: tenant, Channel: channel, Seq: stored.Seq}, decode[*clusterv1.FateAnswer])
	m.Unanswered = unanswered
	for node, a := range answers {
		m.Nodes = append(m.Nodes, messageNode(node, stored.Seq, a))
	}
	slices.SortFunc(m.Nodes, func(a, b api.MessageNode) int { return cmp.Compare(a.Node, b.Node) })
	m.Notes = notesOnMessage(m)
	return m, nil
}

func messageNode(node string, seq uint64, a *clusterv1.FateAnswer) api.MessageNode {
	n := api.MessageNode{Node: node, State: "forgotten", Subscribers: a.GetSubscribers()}
	switch {
	case a.GetKnown():
		n.State, n.Reached, n.Missed, n.Filtered = "delivered", int(a.GetReached()), int(a.GetMissed()), int(a.GetFiltered())
	case a.GetReadSeq() == 0:
		n.State = "idle"
	case a.GetReadSeq() < seq:
		n.State = "late"
	}
	return n
}

// notesOnMessage says what the figures mean, and what cannot be known afterwards.
func notesOnMessage(m *api.MessageTrace) (notes []string) {
	seen, missed := map[string]bool{}, false
	for _, n := range m.Nodes {
		seen[n.State] = true
		missed = missed || n.Missed > 0
	}
	if missed {
		notes = append(notes, "connections that missed it read too slowly, and were closed, or were about to end; clients that came back got it then")
	}
	if seen["forgotten"] {
		notes = append(notes, "a node that has forgotten it has read it, and remembers only the newest publications of a channel, as many as edge.hot_bytes holds")
	}
	if seen["idle"] {
		notes = append(notes, "an idle node has no subscriber now; whether it had one then is not known")
	}
	return append(notes, "which clients got it is known only while it happens: hawser trace channel, or trace user")
}
