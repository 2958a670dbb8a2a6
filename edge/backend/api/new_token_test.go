package api

import (
	"context"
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
