package admin_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// TestRestartNode verifies that the target node restarts regardless of which node receives
// the request. It must restart only once for each incarnation.
func TestRestartNode(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3")
	runs := func(want uint64) {
		t.Helper()
		if got := g.cluster.View().Node("n2").GetIncarnation(); got != want {
			t.Errorf("n2 is at start %d, want %d", got, want)
		}
	}
	first := api.RestartNode{Incarnation: 1}
	if o := into[api.Outcome](t, g.ask("n3", "POST", "/v1/nodes/n2/restart?dry_run=1", first)); !o.DryRun {
		t.Errorf("got %+v, want a dry run", o)
	}
	runs(1)
	into[api.Outcome](t, g.ask("n3", "POST", "/v1/nodes/n2/restart", first))
	runs(2)
	wantReason(t, g.ask("n1", "POST", "/v1/nodes/n2/restart", first), api.ReasonConflict)
	runs(2)
	wantReason(t, g.ask("n1", "POST", "/v1/nodes/n9/restart", nil), api.ReasonNotFound)
}

// TestRestartBeforeRegistration repeats a request while the ring still has the previous incarnation.
func TestRestartBeforeRegistration(t *testing.T) {
	g := newRig(t, func(_ *admin.Config, d *admin.Deps) { d.Incarnation = func() uint64 { return 2 } }, "n1")
	wantReason(t, g.ask("n1", "POST", "/v1/nodes/n1/restart", api.RestartNode{Incarnation: 1}), api.ReasonConflict)
}

func TestRestartUnreachable(t *testing.T) {
	g := newRig(t, func(c *admin.Config, d *admin.Deps) { d.Forward = unreachable{} }, "n1", "n2")
	wantReason(t, g.ask("n1", "POST", "/v1/nodes/n2/restart", nil), api.ReasonForwardFailed)
}

// An upgrade closes the admin server as soon as the handler has returned.
func TestResponsePrecedesUpgrade(t *testing.T) {
	g := newRig(t, nil, "n1")
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.servers["n1"].ServeHTTP(w, r)
		panic(http.ErrAbortHandler)
	}))
	defer front.Close()
	response, err := front.Client().Post(front.URL+"/v1/nodes/n1/upgrade", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("got status %d and %q, %v, want a complete response", response.StatusCode, body, err)
	}
}
