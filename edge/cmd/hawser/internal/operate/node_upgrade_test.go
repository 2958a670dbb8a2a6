package operate

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// TestAwaitReadiness verifies that the wait after an upgrade ends with the last of a node's states, and no earlier.
func TestAwaitReadiness(t *testing.T) {
	for name, states := range map[string][]api.Node{
		"becomes ready": {
			{State: "active", PausedSince: new(time.Now()), Status: &api.NodeStatus{Ready: true}},
			{State: "active"},
			{State: "active", Status: &api.NodeStatus{}},
			{State: "active", Status: &api.NodeStatus{Ready: true}},
		},
		"is drained": {{State: "drained", Status: &api.NodeStatus{}}},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if err := json.NewEncoder(w).Encode(states[min(int(requests.Add(1)), len(states))-1]); err != nil {
					t.Error(err)
				}
			}))
			defer server.Close()
			c, err := adminclient.New(adminclient.Config{URLs: []string{server.URL}, HTTP: server.Client()})
			if err != nil {
				t.Fatal(err)
			}
			awaitReadiness(t.Context(), c, "n1")
			if got := int(requests.Load()); got != len(states) {
				t.Errorf("got %d requests, want %d", got, len(states))
			}
		})
	}
}
