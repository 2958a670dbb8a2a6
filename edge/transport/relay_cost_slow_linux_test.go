//go:build slow

package transport

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
)

// cost holds the resources that a set of clients uses on both nodes combined.
type cost struct {
	cpu                 time.Duration
	memory, descriptors float64
}

func costNow() cost {
	runtime.GC()
	runtime.GC() // the second collection frees the contents of the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	var r syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	return cost{
		time.Duration(r.Utime.Nano() + r.Stime.Nano()),
		float64(m.HeapAlloc + m.StackInuse),
		float64(openDescriptors()),
	}
}

// TestRelay_Cost compares the cost of relayed clients with that of direct clients.
func TestRelay_Cost(t *testing.T) {
	if *crowd == 0 {
		t.Skip("takes a quiet machine: run it with -crowd 2000 -v")
	}
	plain := func(string) *peer.Files { return nil }
	ca := peertest.NewCA(t)
	secure := func(node string) *peer.Files { return ca.Files(t, node) }
	for _, way := range []struct {
		name  string
		files func(string) *peer.Files
	}{{"direct", plain}, {"shared", plain}, {"shared, TLS", secure}} {
		t.Run(way.name, func(t *testing.T) {
			p := newPair(t, "poll", way.files, rigOptions{edge: func(c *Config) { c.Limits.AcceptRate = 0 }})
			node, first := p.entry, resuming
			if way.name == "direct" {
				node, first = p.home, `{"id":1,"connect":{}}`
			} else {
				p.relayed(t) // opens a trunk
			}
			opened, before := p.home.system.Conns(), costNow()
			startCrowd(t, node.addr, first)
			p.home.until("all have subscribed", func() bool {
				p.home.counts.mu.Lock()
				defer p.home.counts.mu.Unlock()
				return p.home.counts.opened == opened+*crowd && p.home.counts.commands >= 2**crowd
			})
			up := costNow()
			const rounds = 50
			for i := range rounds {
				all := p.writes(node) + *crowd
				p.home.system.Deliver("demo", "news", 0, fmt.Appendf(nil, `"%04d%s"`, i, strings.Repeat("x", 100)))
				p.home.until("all have it", func() bool { return p.writes(node) >= all })
			}
			done, n := costNow(), float64(*crowd)
			t.Logf("a connect %.0f µs, a delivery %.1f µs, %.2f KB and %.2f descriptors a client",
				float64((up.cpu-before.cpu).Microseconds())/n,
				float64((done.cpu-up.cpu).Microseconds())/n/rounds, (up.memory-before.memory)/1024/n,
				(up.descriptors-before.descriptors)/n)
		})
	}
}

// startCrowd starts the clients in a separate process, which runs until the test ends.
func startCrowd(t *testing.T, addr, first string) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run", "TestRelay_CostClients$", "-crowd", fmt.Sprint(*crowd))
	cmd.Env, cmd.Stderr = append(os.Environ(), crowdEnv+"="+addr+" "+first), os.Stderr
	life, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { life.Close(); cmd.Wait() })
}
