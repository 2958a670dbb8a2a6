//go:build slow

package node

import (
	"fmt"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// TestLargeCallsFitSmallQueues verifies that a single call can send far more data than the
// NATS queues can hold.
func TestLargeCallsFitSmallQueues(t *testing.T) {
	n := startDev(t, func(c *config.Config) {
		c.NATS.PublishQueue, c.NATS.PublishQueueBytes, c.NATS.MaxRequests = 32, 64<<10, 32
	})
	testkit.Eventually(t, "the stream accepts publications", func() bool {
		return strings.HasPrefix(postToAPI(t, n, config.DevAppKey, "publish", `{"tenant":"demo","channel":"first"}`),
			`{"position":`)
	})
	var channels, commands []string
	for i := range 100 {
		channels = append(channels, fmt.Sprintf(`"room.%d"`, i))
		commands = append(commands, fmt.Sprintf(`{"send":{"tenant":"demo","user":%d}}`, i))
	}
	broadcast := func(size int) string {
		return `{"tenant":"demo","channels":[` + strings.Join(channels, ",") + `],"data":"` +
			strings.Repeat("x", size) + `"}`
	}
	for _, call := range [][2]string{
		{"broadcast", broadcast(1)},
		{"broadcast", broadcast(10_000)},
		{"batch", `{"commands":[` + strings.Join(commands, ",") + `]}`},
	} {
		if got := postToAPI(t, n, config.DevAppKey, call[0], call[1]); !strings.HasSuffix(got, `"failed":0}`) {
			t.Errorf("%s of %d bytes: got …%s", call[0], len(call[1]), got[max(len(got)-300, 0):])
		}
	}
}
