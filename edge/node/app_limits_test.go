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
)

func postToAPI(t *testing.T, n *Node, key, method, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Addrs().App+"/v1/"+method,
		strings.NewReader(body))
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

func TestWrongAPIKeyIsATrouble(t *testing.T) {
	n := startDev(t, nil)
	// Backdated to avoid a 5-second wait.
	find[*appserver.Server](n).RecordFailure(time.Now().Add(-5*time.Second), appapi.FailureUnauthenticated, io.EOF)
	for range 2 {
		postToAPI(t, n, "hwk_secret", "publish", `{}`)
	}
	got := fmt.Sprint(n.components.Heartbeat().Troubles)
	if !strings.Contains(got, "api-calls-fail") || !strings.Contains(got, "publish from 127.0.0.1") ||
		strings.Contains(got, "hwk_secret") {
		t.Errorf("got the troubles %s, want one that names the caller and not the key", got)
	}
}
