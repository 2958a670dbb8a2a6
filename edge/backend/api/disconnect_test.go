package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appv1 "hawser/proto/app/v1"
	"hawser/tests/testkit"
)

func TestDisconnectRejectsInvalidCloseCodes(t *testing.T) {
	url, key, _ := serve(t, Config{}, &cluster{})
	for _, code := range []int{999, 1006, 2999, 5000, 1<<16 + 4000} {
		status, got := post(t, url+"/v1/disconnect", key, fmt.Sprintf(`{"tenant":"demo","user":"ann","code":%d}`, code))
		if status != 400 || !strings.Contains(got, "3000 to 4999") {
			t.Errorf("code %d: got %d %s, want 400 with the valid codes", code, status, got)
		}
	}
}

// silentCluster has a node that does not respond, and two sessions on the others.
type silentCluster struct{ Cluster }

func (silentCluster) InvalidateApprovals(context.Context, string, string, string) {}
func (silentCluster) HasAbsentNodes() bool                                        { return false }

func (silentCluster) Sessions(context.Context, string, string, string) (*appv1.SessionsResponse, error) {
	return nil, errTimeout
}

func (silentCluster) EndAbsentSessions(context.Context, string, string) (int, error) { return 2, nil }

func TestFailedDisconnectEndsTheReachableSessions(t *testing.T) {
	if sessions, err := EndSessions(t.Context(), silentCluster{}, "demo", "ann", ""); sessions != 2 || !errors.Is(err, errTimeout) {
		t.Errorf("got %d sessions and the error %v, want 2 and the failure", sessions, err)
	}
}

// crowdedCluster has a user with the given number of sessions. Each kick takes a second, and that of "s0" may fail.
type crowdedCluster struct {
	Cluster
	sessions int
	fails    bool
}

func (crowdedCluster) InvalidateApprovals(context.Context, string, string, string) {}

func (c crowdedCluster) Sessions(context.Context, string, string, string) (*appv1.SessionsResponse, error) {
	page := new(appv1.SessionsResponse)
	for i := range c.sessions {
		page.Sessions = append(page.Sessions, &appv1.SessionsResponse_Session{Session: fmt.Sprint("s", i)})
	}
	return page, nil
}

func (c crowdedCluster) Kick(_ context.Context, _, session string) (bool, error) {
	<-time.After(time.Second)
	if c.fails && session == "s0" {
		return false, errTimeout
	}
	return true, nil
}

func TestManySessionsEndConcurrently(t *testing.T) {
	for _, tt := range []struct {
		cluster        crowdedCluster
		ended, seconds int
	}{
		{crowdedCluster{}, 0, 0},
		{crowdedCluster{sessions: 3}, 3, 3},
		{crowdedCluster{sessions: 160}, 160, 10},
		{crowdedCluster{sessions: 160, fails: true}, 150, 10},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			began := time.Now()
			ended, err := EndSessions(t.Context(), tt.cluster, "demo", "ann", "")
			took := time.Since(began)
			if ended != tt.ended || took != time.Duration(tt.seconds)*time.Second || (err != nil) != tt.cluster.fails {
				t.Errorf("%+v: got %d sessions and the error %v after %v", tt, ended, err, took)
			}
		})
	}
}
