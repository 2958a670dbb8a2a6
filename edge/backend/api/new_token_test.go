package api

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	appv1 "hawser/proto/app/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

type cutoffRecorder struct {
	Cluster
	cutoffs []int64
}

func (c *cutoffRecorder) Change(_ context.Context, ask *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	c.cutoffs = append(c.cutoffs, ask.GetRevokeTokensMs())
	return new(clusterv1.ChangeAnswer), nil
}

func TestNewTokenCoversTheSecondOfTheCall(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cluster, want := new(cutoffRecorder), time.Now().Add(time.Second).UnixMilli()
		s, ctx := &Server{cluster: cluster}, t.Context()
		for _, user := range []string{"ann", "bob"} {
			ctx = shareTokenCutoff(ctx)
			if _, err := s.demandToken("demo", &appv1.RefreshRequest{User: user, NewToken: true})(ctx); err != nil {
				t.Fatal(err)
			}
		}
		if now := time.Now().UnixMilli(); now != want || !slices.Equal(cluster.cutoffs, []int64{want, want}) {
			t.Errorf("got the cutoffs %v at %d, want all three to be %d", cluster.cutoffs, now, want)
		}
	})
}

type fullList struct{ Cluster }

func (fullList) Change(context.Context, *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	return &clusterv1.ChangeAnswer{Refusals: []*clusterv1.ChangeAnswer_Refusal{{Code: 429, Message: "full"}}}, nil
}

// TestDemandResponses repeats an outbox row, which does not wait for its cutoff.
func TestDemandResponses(t *testing.T) {
	attempt := Attempt{Cutoff: time.UnixMilli(5000), IsRepeat: true}
	for _, test := range []struct {
		cluster  Cluster
		newToken bool
		forMs    uint64
		want     string // the error
	}{
		{new(cutoffRecorder), true, 0, ""},
		{new(cutoffRecorder), true, 1, ""},
		{new(cutoffRecorder), true, math.MaxUint64, ""},
		{new(cutoffRecorder), false, 700, `400 "for_ms" requires "new_token"`},
		{fullList{}, true, 0, "429 full"},
	} {
		q := &appv1.RefreshRequest{User: "ann", NewToken: test.newToken, ForMs: test.forMs}
		got := ""
		if _, err := (&Server{cluster: test.cluster}).refresh("demo", q, attempt)(WithAttempt(t.Context(), attempt)); err != nil {
			got = fmt.Sprint(statusOf(err).GetCode(), " ", statusOf(err).GetMessage())
		}
		if got != test.want {
			t.Errorf("%+v: got the error %q", test, got)
		}
	}
}
