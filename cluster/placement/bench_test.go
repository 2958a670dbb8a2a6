package placement

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// BenchmarkApply measures command throughput with 1 client and with 64 concurrent clients.
func BenchmarkApply(b *testing.B) {
	for _, voters := range []int{1, 3} {
		for _, at := range []int{1, 64} {
			b.Run(fmt.Sprintf("voters=%d/clients=%d", voters, at), func(b *testing.B) { benchmarkApply(b, voters, at) })
		}
	}
}

func benchmarkApply(b *testing.B, voters, clients int) {
	c := newTestCluster(b, func(cfg *Config, deps *Deps) { deps.Logger = nil })
	nodes := []string{"n1", "n2", "n3"}[:voters]
	leader := c.bootstrap(nodes...)
	c.register(nodes...)
	var weight atomic.Uint32
	b.SetParallelism(max(1, clients/2)) // the argument is multiplied by GOMAXPROCS
	b.ResetTimer()
	run := func() {
		command := setWeight("n1", 1+weight.Add(1)%9000)
		if _, err := leader.Propose(context.Background(), command); err != nil {
			b.Error(err)
		}
	}
	if clients == 1 {
		for b.Loop() {
			run()
		}
	} else {
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				run()
			}
		})
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commands/s")
}

// BenchmarkRead measures a linearizable read in a cluster of three voters.
func BenchmarkRead(b *testing.B) {
	c := newTestCluster(b, func(cfg *Config, deps *Deps) { deps.Logger = nil })
	leader := c.bootstrap("n1", "n2", "n3")
	for b.Loop() {
		if _, _, err := leader.Read(context.Background(), Linearizable); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkFailover measures the time from the loss of the leader until the next leader has
// applied a command. It uses the default timeouts.
func BenchmarkFailover(b *testing.B) {
	c := newTestCluster(b, func(cfg *Config, deps *Deps) {
		deps.Logger = nil
		own := DefaultConfig()
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaseTimeout = own.HeartbeatTimeout, own.ElectionTimeout, own.LeaseTimeout
	})
	c.bootstrap("n1", "n2", "n3")
	c.register("n1", "n2", "n3")
	var worst time.Duration
	for b.Loop() {
		b.StopTimer()
		leader := c.leader()
		_ = leader.streams.Close()
		b.StartTimer()
		began := time.Now()
		c.net.partition(leader.cfg.NodeID)
		c.do(setWeight("n1", 50))
		worst = max(worst, time.Since(began))
		b.StopTimer()
		c.net.partition()
		c.stop(leader)
		next := c.start(leader.cfg.NodeID)
		testkit.Eventually(b, "it follows again", func() bool { id, ok := next.Leader(); return ok && id != leader.cfg.NodeID })
		c.do(setWeight("n1", 60))
		b.StartTimer()
	}
	b.ReportMetric(worst.Seconds(), "worst-s")
}
