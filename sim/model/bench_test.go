package model

import (
	"context"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// BenchmarkRun simulates five minutes with three nodes, 60 clients and one crash. There are
// ten publications per second, each with about 12 subscribers.
func BenchmarkRun(b *testing.B) {
	s := &scenario.Scenario{Name: "bench", Nodes: 3, Length: 5 * time.Minute, Tiers: []scenario.Tier{scenario.S0},
		Clients: []scenario.ClientGroup{{Count: 60, Kind: "sdk", Channels: 10, Each: 2, History: true}},
		Apps:    []scenario.App{{Rate: 10, Size: 100}},
		Steps:   []scenario.Step{{At: time.Minute, Verb: "crash", Target: []string{"random"}, For: 20 * time.Second, Chance: 1}}}
	b.ReportAllocs()
	events := 0
	for seed := range uint64(b.N) {
		log := event.NewLog(func() time.Duration { return 0 }, func(*event.Event) { events++ })
		if err := Run(context.Background(), s, seed, config.Default(), log); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(events)/float64(b.N), "events/op")
}
