package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// handleFate returns the delivery outcome of a publication on this node.
func (r *Registry) handleFate(ask *clusterv1.FateAsk) *clusterv1.FateAnswer {
	listeners, at := r.System.Listeners(ask.GetTenant(), ask.GetChannel())
	fate := r.System.DeliveryStatsOf(ask.GetTenant(), ask.GetChannel(), ask.GetSeq())
	return &clusterv1.FateAnswer{Subscribers: uint64(listeners), ReadSeq: at.GetSeq(), Known: fate.Known, Reached: uint32(fate.Reached), Missed: uint32(fate.Missed),
		Filtered: uint32(fate.Filtered)}
}

// Message implements admin.Tracer.
func (r *Registry) Message(ctx context.Context, tenant, channel string, seq uint64, id string) (*api.MessageTrace, error) {
	if err := r.requireLocal(channel); err != nil {
		return nil, err
	}
	stored, err := r.Fabric.FindPublication(ctx, tenant, channel, seq, id)
	switch {
	case err != nil:
		return nil, fabricError(err)
	case stored.Seq == 0:
		what := fmt.Sprintf("publication %d", seq)
		if seq == 0 {
			what = fmt.Sprintf("publication with ID %q", id)
		}
		return nil, api.Errorf(api.ReasonNotFound, "channel %s in tenant %s has no stored %s; either it was never published or it is no longer retained. Run hawser explain channel to see the range of stored offsets", channel, tenant, what)
	}
	m := &api.MessageTrace{Tenant: tenant, Channel: channel, Seq: stored.Seq, Stored: stored.Time, Stream: stored.Stream, Bytes: stored.Bytes,
		Sender: stored.Sender, MessageID: stored.ID, Nodes: []api.MessageNode{}}
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), fateCall, &clusterv1.FateAsk{Tenant: tenant, Channel: channel, Seq: stored.Seq})
	m.Unanswered = unanswered
	for node, a := range answers {
		m.Nodes = append(m.Nodes, messageNode(node, stored.Seq, a))
	}
	slices.SortFunc(m.Nodes, func(a, b api.MessageNode) int { return cmp.Compare(a.Node, b.Node) })
	m.Notes = messageNotes(m)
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

// messageNotes returns notes that explain the delivery counts and states. The notes also
// point out which details are no longer available.
func messageNotes(m *api.MessageTrace) (notes []string) {
	seen, missed := map[string]bool{}, false
	for _, n := range m.Nodes {
		seen[n.State] = true
		missed = missed || n.Missed > 0
	}
	if missed {
		notes = append(notes, "some connections missed the publication because they were already closing or were closed for reading too slowly; if those clients reconnected, they received the publication then")
	}
	if seen["forgotten"] {
		notes = append(notes, "the state \"forgotten\" indicates that the node read the publication but has discarded its delivery counts; counts are retained only for the newest publications that fit in edge.hot_bytes")
	}
	if seen["idle"] {
		notes = append(notes, "the state \"idle\" indicates that the node currently has no subscribers, although it may have had some when the publication was sent")
	}
	return append(notes, "individual recipients are not recorded; to watch deliveries as they happen, run hawser trace channel or hawser trace user")
}
