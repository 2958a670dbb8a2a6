package embedded

import (
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// TestNewestRouteIsUsed covers a node that has restarted while the route to its previous server is still open.
// Routez lists the routes in random order, and a changing result would count as a broken link.
func TestNewestRouteIsUsed(t *testing.T) {
	routes := []*server.RouteInfo{
		{Rid: 5, RemoteName: "n2", RemoteID: "old", NumSubs: 9},
		{Rid: 6, RemoteName: "n3", NumSubs: 9},
		{Rid: 7, RemoteName: "n2", RemoteID: "new", NumSubs: 9},
		{Rid: 8, RemoteName: "n2", RemoteID: "new"},
		{Rid: 9, RemoteName: "n2", RemoteID: "new", NumSubs: 9, Account: "$SYS"},
	}
	for range 2 {
		if used := selectUsed(routes); len(used) != 2 || used["n2"].Rid != 7 || used["n3"].Rid != 6 {
			t.Errorf("got %+v and %+v, want the routes 7 and 6", used["n2"], used["n3"])
		}
		slices.Reverse(routes)
	}
}
