package node

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	appapi "hawser/edge/backend/api"
	"hawser/edge/node/appserver"
	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

func postToAPI(t *testing.T, n *Node, key, method, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Addrs().App+"/v1/"+method, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+key)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestLargeCallsFitSmallQueues verifies that a single call can send far more data than the
// NATS queues can hold.
func TestLargeCallsFitSmallQueues(t *testing.T) {
	testkit.SkipIfShort(t)
	n := startDev(t, func(c *config.Config) {
		c.NATS.PublishQueue, c.NATS.PublishQueueBytes, c.NATS.MaxRequests = 32, 64<<10, 32
	})
	testkit.Eventually(t, "the stream accepts publications", func() bool {
		return strings.HasPrefix(postToAPI(t, n, config.DevAppKey, "publish", `{"tenant":"demo","channel":"first"}`), `{"position":`)
	})
	var channels, commands []string
	for i := range 100 {
		channels = append(channels, fmt.Sprintf(`"room.%d"`, i))
		commands = append(commands, fmt.Sprintf(`{"send":{"tenant":"demo","user":%d}}`, i))
	}
	broadcast := func(size int) string {
		return `{"tenant":"demo","channels":[` + strings.Join(channels, ",") + `],"data":"` + strings.Repeat("x", size) + `"}`
	}
	for _, call := range [][2]string{{"broadcast", broadcast(1)}, {"broadcast", broadcast(10_000)}, {"batch", `{"commands":[` + strings.Join(commands, ",") + `]}`}} {
		if got := postToAPI(t, n, config.DevAppKey, call[0], call[1]); !strings.HasSuffix(got, `"failed":0}`) {
			t.Errorf("%s of %d bytes: got …%s", call[0], len(call[1]), got[max(len(got)-300, 0):])
		}
	}
}

func TestWrongAPIKeyIsATrouble(t *testing.T) {
	n := startDev(t, nil)
	find[*appserver.Server](n).RecordFailure(time.Now().Add(-5*time.Second), appapi.FailureUnauthenticated, io.EOF) // backdated to avoid a 5-second wait
	for range 2 {
		postToAPI(t, n, "hwk_secret", "publish", `{}`)
	}
	got := fmt.Sprint(n.components.Heartbeat().Troubles)
	if !strings.Contains(got, "api-calls-fail") || !strings.Contains(got, "publish from 127.0.0.1") || strings.Contains(got, "hwk_secret") {
		t.Errorf("got the troubles %s, want one that names the caller and not the key", got)
	}
}
