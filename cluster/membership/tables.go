package membership

import (
	"hawser/cluster/feed"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// OpenFeed returns the node's copy of a table, and serves its routes on the peer port.
func (m *Member) OpenFeed(table ring.Table, onChange func(old, next []*clusterv1.TenantRecord)) *feed.Feed {
	f := feed.Open(feed.Deps{
		Self:        m.Self,
		Table:       table,
		Dir:         m.cfg.DataDir,
		Log:         m.log,
		OnChange:    onChange,
		Founder:     m.cfg.bootstrapsAlone(),
		View:        m.View,
		Changed:     m.Changed,
		Local:       m.localState,
		Leader:      m.leader.ID,
		Incarnation: m.Incarnation,
		Call:        m.CallOrRelay,
	})
	for path, handle := range f.Routes() {
		m.HandleRelayedCalls(path, handle)
	}
	return f
}

func (m *Member) localState() *clusterv1.State {
	if m.Group == nil {
		return nil
	}
	return m.Group.View().State
}
