package driver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// TestReadLog verifies that warnings become notes and that a panic is recognized by its
// stack trace rather than its message.
func TestReadLog(t *testing.T) {
	var got []event.Kind
	log := event.NewLog(func() time.Duration { return 0 }, func(e *event.Event) { got = append(got, e.Kind) })
	d := New(t.Context(), Config{Scenario: new(scenario.Scenario), Log: log, Tier: noTier{}})
	for _, line := range []string{
		`{"level":"INFO","msg":"serving"}`,
		`{"level":"WARN","msg":"slow"}`,
		`{"level":"ERROR","msg":"an actor failed","stack":"main.go:1"}`,
		"panic: nil pointer",
		"goroutine 1 [running]:",
		"WARNING: DATA RACE",
	} {
		d.ReadLog("n1", []byte(line))
	}
	if want := []event.Kind{event.Note, event.NodePanicked, event.NodePanicked, event.NodePanicked}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// noTier is a stub Tier for tests that do not start any nodes.
type noTier struct{ Tier }

// TestLeadsIn verifies that a term is reported only if the node was the leader both before
// and after the term was read.
func TestLeadsIn(t *testing.T) {
	for _, c := range []struct {
		name    string
		answers []string // Raft state and term in each response
		want    uint64
	}{
		{"follower", []string{"Follower 3"}, 0},
		{"leader", []string{"Leader 3", "Leader 3"}, 3},
		{"it lost the leadership while it answered", []string{"Leader 4", "Follower 4"}, 0},
		{"it was elected again", []string{"Leader 3", "Leader 5", "Leader 5"}, 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			left := c.answers
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				var state, term string
				_, _ = fmt.Sscan(left[0], &state, &term) // the input comes from the test table
				left = left[1:]
				fmt.Fprintf(w, `{"stats":{"state":%q,"term":%q}}`, state, term)
			}))
			defer s.Close()
			client, err := adminclient.New(adminclient.Config{URLs: []string{s.URL}, Attempts: 1})
			if err != nil {
				t.Fatal(err)
			}
			if got, err := leaderTerm(t.Context(), client); err != nil || got != c.want || len(left) > 0 {
				t.Errorf("got term %d, %v, with %d answers left; want %d", got, err, len(left), c.want)
			}
		})
	}
}
