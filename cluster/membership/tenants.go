package membership

import (
	"path/filepath"

	"hawser/cluster/tenants"
	"hawser/cluster/tenants/feed"
	clusterv1 "hawser/proto/cluster/v1"
)

// OpenTenants returns the feed that fills the registry, and serves its routes on the peer port.
func (m *Member) OpenTenants(registry *tenants.Registry) *feed.Feed {
	f := feed.Open(feed.Deps{Self: m.Self, Path: filepath.Join(m.cfg.DataDir, "tenants.pb"), Registry: registry, Log: m.log, Founder: m.cfg.bootstrapsAlone(),
		View: m.View, Changed: m.Changed, Local: m.localState, Leader: m.leader.ID, Incarnation: m.Incarnation, Call: m.CallPeer})
	for path, handle := range f.Routes() {
		m.handleCalls(path, handle)
	}
	return f
}

func (m *Member) localState() *clusterv1.State {
	if m.Group == nil {
		return nil
	}
	return m.Group.View().State
}
