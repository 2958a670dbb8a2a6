package stack

import (
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// BenchmarkRun measures how fast virtual time advances on one CPU:
//
//	GOGC=400 GOMAXPROCS=1 go test ./sim/stack -run '^$' -bench Run -benchtime 1x
func BenchmarkRun(b *testing.B) {
	const length = time.Hour
	for _, c := range []struct {
		name    string
		clients int
		rate    float64 // publications per second
		leader  string  // cluster.leader_timeout
	}{
		{"nodes", 0, 0, "500ms"},
		{"clients", 300, 0, "500ms"},
		{"clients, leader_timeout 2s", 300, 0, "2s"},
		{"publications", 300, 1, "500ms"},
	} {
		b.Run(c.name, func(b *testing.B) {
			s := &scenario.Scenario{Name: "quiet", Nodes: 3, Length: length, Tiers: []scenario.Tier{scenario.S1},
				Clients: []scenario.ClientGroup{{Count: c.clients, Kind: "sdk", Channels: 60, Each: 2, History: true}},
				Apps:    []scenario.App{{Rate: c.rate, Size: 100}}, Set: map[string]string{"cluster.leader_timeout": c.leader}}
			for b.Loop() {
				if err := Run(b.Context(), s, 1, config.Default(), event.NewLog(func() time.Duration { return 0 })); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(length.Seconds()*float64(b.N)/b.Elapsed().Seconds(), "virtual-s/s")
		})
	}
}
