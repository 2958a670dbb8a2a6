package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// pods serves the admin ports of a cluster. Each state is a list of words: the revision, which is
// "released" for an outdated release, and optionally "unready", or "behind" if only its replicas
// are not up to date. A pod that does not respond has the state "silent", or "down" if the cluster knows it.
type pods []string

// versions holds the version of each revision that does not run the previous release.
var versions = map[string]string{
	"released": "v0.6.0+0123456789ab", "unnumbered": "devel", "untagged": "v0.0.0-20260101000000-0123456789ab",
	"later": "v0.10.0", "stable": "v1.0.0",
}

func (p pods) RoundTrip(r *http.Request) (*http.Response, error) {
	state := p[r.URL.Host[len("pod-")]-'0']
	revision, problem, _ := strings.Cut(state, " ")
	w := httptest.NewRecorder()
	switch {
	case state == "silent" || state == "down":
		return nil, errors.New("connection refused")
	case r.URL.Path == metricsPath:
		version := cmp.Or(versions[revision], "v0.7.0")
		fmt.Fprintf(w, "hawser_node_info{engine=\"epoll\",node=\"n\",version=%q} 1\n", version)
		return w.Result(), nil
	default:
		w.Header().Set(RevisionHeader, revision)
	}
	reportsBehind := problem == "behind" && r.URL.Path == Path
	if problem == "unready" || reportsBehind {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	return w.Result(), nil
}

func (p pods) peers(except int) (all []Peer) {
	for i, state := range p {
		if id := fmt.Sprint("pod-", i); i != except {
			all = append(all, Peer{ID: id, AdminURL: "http://" + id, Down: state == "down"})
		}
	}
	return all
}

// newGate returns the Gate of the pod whose state is "self". Its revision is "new".
func newGate(p pods, lag *error) *Gate {
	self := 0
	for p[self] != "self" {
		self++
	}
	return NewGate(Deps{
		Self:     fmt.Sprint("pod-", self),
		Revision: "new",
		Ready:    func() error { return nil },
		Current:  func() error { return *lag },
		Peers:    func() []Peer { return p.peers(self) },
		Web:      &http.Client{Transport: p},
		Log:      conditions.NewLog(slog.New(slog.DiscardHandler)),
	})
}

func wantErr(t *testing.T, p pods, got error, want string) {
	t.Helper()
	hasWrongText := got != nil && !strings.Contains(got.Error(), want)
	if (got == nil) != (want == "") || hasWrongText {
		t.Errorf("%q: got %v, want %q", p, got, want)
	}
}

func TestGate(t *testing.T) {
	for _, test := range []struct {
		pods pods
		want string
	}{
		{pods{"old", "old", "self"}, ""},
		{pods{"down", "old", "self"}, "cannot spare pod-1, because pod-0 does not respond"},
		{pods{"old unready", "old", "self"}, "pod-0 is not ready"},
		{pods{"down", "silent", "self"}, "cannot spare pod-1"}, // pod-1 may be running
		{pods{"old", "self", "new unready"}, "cannot spare pod-0"},
		{pods{"old", "old unready", "self"}, ""}, // replacing pod-1 may repair it
		{pods{"down", "new", "self"}, ""},        // no rollout needs this pod to wait
		{pods{"down", "down", "self", "new", "new"}, ""},
		{pods{"self", "down", "new"}, ""},
	} {
		g := newGate(test.pods, new(error))
		wantErr(t, test.pods, g.Err(), "not been checked")
		g.step(t.Context(), time.Now())
		wantErr(t, test.pods, g.Err(), test.want)
	}
}

func TestGateFollowsClusterUntilRolloutHasPassed(t *testing.T) {
	p := pods{"old", "old", "self"}
	g := newGate(p, new(error))
	for _, step := range []struct {
		pods  pods
		want  string
		final bool
	}{
		{pods{"old", "old"}, "", false},
		{pods{"silent", "old"}, "cannot spare pod-1", false},
		{pods{"old", "down"}, "", false},
		{pods{"old", "new unready"}, "", true},
	} {
		copy(p, step.pods)
		if final := g.step(t.Context(), time.Now()); final != step.final {
			t.Errorf("%q: final is %v, want %v", p, final, step.final)
		}
		wantErr(t, p, g.Err(), step.want)
	}
}

func TestGateWaitsForOwnReplicas(t *testing.T) {
	for revision, afterLimit := range map[string]string{"new": "", "old": "catching up"} {
		p, lag, now := pods{revision, revision, "self"}, errors.New("catching up"), time.Now()
		g := newGate(p, &lag)
		g.step(t.Context(), now)
		wantErr(t, p, g.Err(), "catching up")
		g.step(t.Context(), now.Add(maxCatchUp))
		wantErr(t, p, g.Err(), afterLimit)
		lag = nil
		g.step(t.Context(), now.Add(maxCatchUp))
		wantErr(t, p, g.Err(), "")
	}
}

func TestCheckFirstStop(t *testing.T) {
	for _, test := range []struct {
		pods pods
		want string
	}{
		{pods{"old"}, ""},
		{pods{"released", "released", "released"}, "upgrade every node to 0.7.0 first"},
		{pods{"old", "silent", "released"}, "pod-2 runs hawser 0.6.0 or earlier"},
		{pods{"unnumbered"}, "pod-0 runs hawser 0.6.0 or earlier"},
		{pods{"untagged"}, "pod-0 runs hawser 0.6.0 or earlier"},
		{pods{"old", "later", "stable"}, ""},
		{pods{"silent", "old", "old"}, "cannot spare pod-2"},
		{pods{"old", "old unready", "old unready"}, "pod-1 is not ready"},
		{pods{"silent", "old behind", "old behind"}, "cannot spare pod-2"},
		{pods{"old behind", "old behind", "old behind"}, "pod-0 is not ready"},
		{pods{"old", "old", "silent"}, ""},
		{pods{"silent", "old", "silent"}, ""},
		{pods{"silent", "old unready", "old unready"}, ""},
		{pods{"silent", "silent", "silent"}, ""},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			wantErr(t, test.pods,
				CheckFirstStop(t.Context(), &http.Client{Transport: test.pods}, test.pods.peers(-1)), test.want)
		})
	}
}

// changingPods serves one state of a cluster until a given time, and another state afterward.
type changingPods struct {
	before, after pods
	at            time.Time
}

func (c changingPods) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Now().Before(c.at) {
		return c.before.RoundTrip(r)
	}
	return c.after.RoundTrip(r)
}

func TestCheckFirstStopIgnoresShortOutage(t *testing.T) {
	for _, outage := range []pods{{"silent", "old unready", "old unready"}, {"silent", "old", "silent"}} {
		testkit.Bubble(t, func(t *testing.T) {
			web := &http.Client{
				Transport: changingPods{outage, pods{"silent", "old", "old"}, time.Now().Add(15 * time.Second)},
			}
			interrupted, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			wantErr(t, outage, CheckFirstStop(interrupted, web, outage.peers(-1)), "deadline exceeded")
			wantErr(t, outage, CheckFirstStop(t.Context(), web, outage.peers(-1)), "cannot spare pod-2")
		})
	}
}
