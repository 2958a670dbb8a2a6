package usage

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// BenchmarkReceive measures the complete reports that one of 32 nodes receives per second, if all
// tenants are active on all nodes.
func BenchmarkReceive(b *testing.B) {
	const peers = 31
	for _, count := range []int{10, 1000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			var all []*tenants.Tenant
			report := &clusterv1.UsageReport{Complete: true}
			for i := range count {
				name := fmt.Sprint("tenant-", i)
				all = append(all, &tenants.Tenant{Name: name, Settings: tenants.Settings{Limits: tenants.Limits{MessagesPerSecond: 1000}}})
				report.Tenants = append(report.Tenants, &clusterv1.TenantUsage{Tenant: name, Connections: 40, Messages: 1})
			}
			m := New(Deps{Node: "self", Tenants: tenants.NewRegistry(all...)})
			reports := make([][]byte, peers)
			for i := range reports {
				report.Node = fmt.Sprint("node-", i)
				reports[i], _ = proto.Marshal(report) // a report can always be encoded
			}
			for b.Loop() {
				for _, data := range reports {
					m.Receive(data)
				}
			}
			if len(m.peers) != peers {
				b.Fatalf("got %d peers, want %d", len(m.peers), peers)
			}
		})
	}
}
