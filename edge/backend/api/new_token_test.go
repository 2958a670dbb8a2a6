package api

import (
	"context"
	"math"
	"slices"
	"strings"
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

type expiryRecorder struct {
	Cluster
	untilMs int64
}

func (c *expiryRecorder) Change(_ context.Context, ask *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	c.untilMs = ask.GetRevokeUntilMs()
	return new(clusterv1.ChangeAnswer), nil
}

// TestDemandExpiry repeats an outbox row, whose for_ms counts from the first attempt.
func TestDemandExpiry(t *testing.T) {
	attempt := Attempt{Cutoff: time.UnixMilli(5000), IsRepeat: true}
	for _, test := range []struct {
		newToken  bool
		forMs     uint64
		untilMs   int64
		isRefused bool
	}{
		{newToken: true},
		{newToken: true, forMs: 700, untilMs: 5700},
		{newToken: true, forMs: math.MaxUint64, isRefused: true},
		{forMs: 700, isRefused: true},
	} {
		cluster := new(expiryRecorder)
		q := &appv1.RefreshRequest{User: "ann", NewToken: test.newToken, ForMs: test.forMs}
		_, err := (&Server{cluster: cluster}).refresh("demo", q, attempt)(WithAttempt(t.Context(), attempt))
		namesField := err != nil && statusOf(err).GetCode() == 400 && strings.Contains(statusOf(err).GetMessage(), "for_ms")
		if (err != nil) != test.isRefused || namesField != test.isRefused || cluster.untilMs != test.untilMs {
			t.Errorf("%+v: got the expiry %d and the error %v", test, cluster.untilMs, err)
		}
	}
}
