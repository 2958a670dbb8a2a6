package node

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

func TestFullNodeIsATrouble(t *testing.T) {
	n := startDev(t, func(c *config.Config) { c.Edge.MaxConnections = 1 })
	conn, err := net.Dial("tcp", n.Addrs().Edge)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	testkit.Eventually(t, "the node reports its limit without a rejection", func() bool {
		return strings.Contains(fmt.Sprint(n.components.Heartbeat().Troubles),
			"it has reached edge.max_connections (1)")
	})
}
