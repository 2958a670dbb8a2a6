package api

import (
	"context"
	"testing"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

type changeRecorder struct {
	Cluster
	ask   *clusterv1.ChangeAsk
	until time.Time
}

func (c *changeRecorder) Change(_ context.Context, ask *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	c.ask = ask
	return new(clusterv1.ChangeAnswer), nil
}

func (c *changeRecorder) Block(_ context.Context, _, _ string, until time.Time) (int, error) {
	c.until = until
	return 0, nil
}

func TestRepeatsKeepTheirTime(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cluster, attempt := new(changeRecorder), Attempt{Cutoff: time.Now().Add(-time.Minute), IsRepeat: true}
		s, cutoffMs := &Server{cluster: cluster}, attempt.Cutoff.UnixMilli()
		run := func(f future) {
			if _, err := f(WithAttempt(withCaller(t.Context(), new(caller)), attempt)); err != nil {
				t.Fatal(err)
			}
		}
		run(s.refresh("demo", &appv1.RefreshRequest{User: "ann", NewToken: true}, attempt))
		if got := cluster.ask.GetRevokeTokensMs(); got != cutoffMs {
			t.Errorf("got the cutoff %d, want %d", got, cutoffMs)
		}
		for expires, want := range map[uint64]uint64{90_000: 30_000, 10_000: 1} {
			run(s.refresh("demo", &appv1.RefreshRequest{User: "ann", ExpiresMs: expires}, attempt))
			if cluster.ask.GetExpiresMs() != want || cluster.ask.GetOpenedBeforeMs() != cutoffMs {
				t.Errorf("expires_ms %d: got %v, want %d ms for the connections from before the cutoff",
					expires, cluster.ask, want)
			}
		}
		run(s.block("demo", &appv1.BlockRequest{User: "ann", ForMs: 90_000}))
		run(s.block("demo", &appv1.BlockRequest{User: "ann", ForMs: 10_000})) // it has expired
		if got := time.Until(cluster.until); got != 30*time.Second {
			t.Errorf("the block lasts %v, want 30s", got)
		}
	})
}

func TestRefusedSubscriptionIsNoSuccess(t *testing.T) {
	for _, c := range []struct {
		isTemporary bool
		age         time.Duration
		want        uint32
	}{{false, -time.Hour, 409}, {true, -time.Hour, 503}, {true, time.Minute, 409}} {
		response := &appv1.SubscribeResponse{
			Refusals: []*appv1.SubscribeResponse_Refusal{{Error: &clientv1.Error{Temporary: c.isTemporary}}},
		}
		_, err := findOmissions(response, Attempt{Cutoff: time.Now().Add(-c.age)})
		if statusOf(err).GetCode() != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
