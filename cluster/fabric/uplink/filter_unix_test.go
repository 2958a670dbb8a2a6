//go:build unix

package uplink

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/ticks"
)

// BenchmarkFilter measures the CPU time of a publication at the rate of 1.27 million connections. The time includes the
// server, the publisher and the subscriber, so the difference between the two cases is the cost of the filters.
func BenchmarkFilter(b *testing.B) {
	const perSecond, tunnels, channels = 21_000, 22, 66_000 // the other core nodes have two thirds of the channels
	for _, name := range []string{"server", "filter"} {
		b.Run(name, func(b *testing.B) {
			s := natstest.RunServer(b, server.RANDOM_PORT, nil)
			via := map[string]nats.InProcessConnProvider{"server": s, "filter": filteredServer{s}}[name]
			in := make(chan *nats.Msg, perSecond)
			for tunnel := range tunnels {
				nc, err := nats.Connect("", nats.InProcessServer(via))
				if err != nil {
					b.Fatal(err)
				}
				defer nc.Close()
				for channel := tunnel; channel < channels; channel += 3 * tunnels {
					if _, err := nc.ChanSubscribe(fmt.Sprint("live.demo.user.", channel), in); err != nil {
						b.Fatal(err)
					}
				}
				natstest.Flush(b, nc)
			}
			publisher, sent := natstest.Connect(b, s.ClientURL()), int64(0)
			m := &nats.Msg{Data: make([]byte, 300)}
			before, began := cpuTime(b), time.Now()
			for b.Loop() {
				sent++
				ticks.Sleep(b.Context(), time.Until(began.Add(time.Duration(sent)*time.Second/perSecond)))
				m.Subject = fmt.Sprint("live.demo.user.", sent*7919%channels)
				if err := publisher.PublishMsg(m); err != nil {
					b.Fatal(err)
				}
				for range len(in) {
					<-in
				}
			}
			b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
