//go:build slow

package proxy

import (
	"net"
	"testing"
	"time"
)

func TestBandwidth(t *testing.T) {
	bothWays(t, func(t *testing.T, n *Network, c net.Conn) {
		n.Break("f1", clientEnds, nodeEnds, Toxic{Bandwidth: 100_000})
		if got := trip(t, c, make([]byte, 30_000)); got < 290*time.Millisecond {
			t.Errorf("30 kB at 100 kB/s took %v, want some 300ms", got)
		}
	})
}
