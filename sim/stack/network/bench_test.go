package network

import (
	"testing"
	"time"

	"hawser/tests/testkit"
)

// inBubble runs a benchmark in virtual time, which package testing supports only for tests.
func inBubble(b *testing.B, f func(t *testing.T)) {
	all := func(pat, str string) (bool, error) { return true, nil }
	if !testing.RunTests(all, []testing.InternalTest{{Name: b.Name(), F: func(t *testing.T) { testkit.Bubble(t, f) }}}) {
		b.Fail()
	}
}

// BenchmarkSegment measures one write and the corresponding read, with 300 clients and 3
// echo servers.
func BenchmarkSegment(b *testing.B) {
	b.ReportAllocs()
	inBubble(b, func(t *testing.T) {
		n := New(1)
		n.SetDefault(func(string, string) Link { return Link{Latency: 5 * time.Millisecond, Jitter: 3 * time.Millisecond} })
		const clients = 300
		var conns []*Conn
		for i := range clients {
			c, s := dialed(t, n, "client", []string{"a", "b", "c"}[i%3])
			conns = append(conns, c, s)
		}
		defer func() {
			for _, c := range conns {
				c.Close()
			}
		}()
		done := make(chan struct{})
		rounds := b.N/clients/2 + 1
		for i, c := range conns {
			go func() {
				buf := make([]byte, 64)
				for range rounds {
					if i%2 == 0 {
						c.Write(buf)
					}
					c.Read(buf)
					if i%2 == 1 {
						c.Write(buf)
					}
				}
				done <- struct{}{}
			}()
		}
		for range conns {
			<-done
		}
	})
}
