package presence

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// BenchmarkRingChange measures the work of one node with 40,000 members, in channels of 100, after a
// change of the ring. The node sends all of its claims, and receives as many. The result must not
// depend on the number of nodes.
func BenchmarkRingChange(b *testing.B) {
	const members, perChannel = 40_000, 100
	for _, nodes := range []int{4, 32} {
		b.Run(fmt.Sprint(nodes), func(b *testing.B) {
			var owners [2]*ownership
			for i := range owners {
				state := new(clusterv1.State)
				for n := range nodes - i {
					state.Nodes = append(state.Nodes, &clusterv1.Node{
						Id:             fmt.Sprintf("n%02d", n),
						Incarnation:    1,
						Weight:         100,
						HealthPermille: 1000,
						State:          clusterv1.NodeState_NODE_STATE_ACTIVE,
					})
				}
				owners[i] = newOwnership("n00", ring.NewView(state))
			}
			now := time.Now()
			l := newLocal(DefaultConfig(), owners[0], func(key) checksum { return checksum{} })
			for i := range members {
				e := entry{key{tenant: "acme", channel: fmt.Sprint("room.", i/perChannel)}, fmt.Sprint("session-", i)}
				l.addClaim(e, identityOf(fmt.Sprint("user-", i), nil, nil, false), 1, now)
			}
			registries := map[string]*registry{}
			for _, node := range owners[0].live {
				registries[node] = newRegistry(DefaultConfig(), newOwnership(node, owners[0].view), now)
			}
			for i := 1; b.Loop(); i++ {
				l.setOwnership(owners[i%2])
				for _, sent := range l.flush(now) {
					data, _ := proto.Marshal(sent.message) // claims can always be encoded
					received := new(clusterv1.Claims)
					if err := proto.Unmarshal(data, received); err != nil {
						b.Fatal(err)
					}
					received.Node, received.Incarnation = "n00", 1
					registries[sent.to].applyClaims(now, received)
					registries[sent.to].flush(now)
				}
			}
		})
	}
}
