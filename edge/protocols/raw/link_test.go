package raw

import (
	"log/slog"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
	"hawser/tests/testkit"
)

func TestWithdrawnSubscriptionCloses(t *testing.T) {
	for message, want := range map[string]cause.Code{
		"the application has ended the subscription": 0,
		"the channel's rule has changed":             cause.MissedPublications,
	} {
		ended := &clientv1.Unsubscribed{Error: &clientv1.Error{Code: status.Forbidden, Message: message}}
		var out ports.Translation
		new(link).ToClient(ports.Reply{
			Message: &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: ended}},
		}, &out)
		if out.Close != want {
			t.Errorf("%s: the close code is %d, want %d", message, out.Close, want)
		}
	}
}

// handOver returns the connection as the next process sees it.
func handOver(t *testing.T, d *dialect, c stuckConn) stuckConn {
	t.Helper()
	state, _ := c.link.AppendState(nil)
	link, err := d.RestoreTranslator(c.tenant, state)
	if err != nil {
		t.Fatal(err)
	}
	c.link = link
	return c
}

func TestExplainClose(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		d := &dialect{New(nil, nil, slog.New(slog.DiscardHandler)), Text}
		defer d.Close(t.Context())
		c, want := newStuckConn(d, "demo"), ports.Farewell{Code: 4403, Reason: "Forbidden"}
		d.ExplainClose(c, want)
		c = handOver(t, d, c)
		farewellFor := func(code cause.Code) *ports.Farewell {
			var out ports.Translation
			disconnect := &clientv1.ServerMessage_Disconnect{Disconnect: &clientv1.Disconnect{Code: uint32(code)}}
			c.link.ToClient(ports.Reply{Message: &clientv1.ServerMessage{Body: disconnect}}, &out)
			return out.Farewell
		}
		if got := farewellFor(cause.Kicked); got == nil || got.Code != want.Code || got.Reason != want.Reason {
			t.Errorf("the announced disconnect has the farewell %v, want %v", got, want)
		}
		if got := farewellFor(cause.Shutdown); got != nil {
			t.Errorf("a shutdown has the farewell %v, want the default", got)
		}
		<-time.After(explanationTime)
		if got := farewellFor(cause.Kicked); got != nil {
			t.Errorf("a later disconnect has the farewell %v, want the default", got)
		}
	})
}
