package registry

import (
	"fmt"
	"testing"
	"time"

	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestTracePublisher verifies that traces deliver events within their limits and expire
// unless they are renewed.
func TestTracePublisher(t *testing.T) {
	var followed []ports.LiveTrace
	teller, now := NewTracePublisher("n1", func(all []ports.LiveTrace) { followed = all }, nil), time.Now()
	for i := range maxTraces {
		if a := teller.Handle(&clusterv1.FollowAsk{Id: fmt.Sprint(i), Tenant: "acme", User: "ann"}, now); a.GetRefused() != "" {
			t.Fatalf("the %dth is refused: %s", i, a.GetRefused())
		}
	}
	if a := teller.Handle(&clusterv1.FollowAsk{Id: "more"}, now); a.GetRefused() == "" || len(followed) != maxTraces {
		t.Errorf("got %v with %d followed, want a refusal at %d", a, len(followed), maxTraces)
	}
	for i := 1; i < maxTraces; i++ {
		teller.Handle(&clusterv1.FollowAsk{Id: fmt.Sprint(i), Stop: true}, now)
	}
	if len(followed) != 1 || followed[0].User != "ann" {
		t.Fatalf("got %+v, want the one that was not stopped", followed)
	}
	for range maxBufferedEvents + 3 {
		followed[0].Emit(ports.TraceEvent{Kind: "delivered"})
	}
	if followed[0].Emit(ports.TraceEvent{Kind: "delivered", Seq: 7, Reached: 2}); len(teller.traces["0"].events) != maxBufferedEvents {
		t.Error("more wait than there is room for")
	}
	news, left := teller.nextBatches(now)
	if one := news["0"]; left != 1 || len(one.GetHappenings()) != maxBufferedEvents || one.GetOmitted() != 4 || one.GetNode() != "n1" {
		t.Errorf("got %d happenings, %d omitted, %d left", len(news["0"].GetHappenings()), news["0"].GetOmitted(), left)
	}
	for range 2 { // simulate two shards
		followed[0].Emit(ports.TraceEvent{Kind: "delivered", Seq: 8, Reached: 2, Missed: 1})
	}
	if news, _ = teller.nextBatches(now); len(news["0"].GetHappenings()) != 1 || news["0"].GetHappenings()[0].GetReached() != 4 {
		t.Errorf("got %v, want one delivery to 4", news)
	}
	teller.Handle(&clusterv1.FollowAsk{Id: "0"}, now.Add(traceRenewInterval)) // renew the trace
	if _, left = teller.nextBatches(now.Add(traceLease + time.Second)); left != 1 {
		t.Error("it ended though it was continued")
	}
	if _, left = teller.nextBatches(now.Add(traceRenewInterval + traceLease + time.Second)); left != 0 || len(followed) != 0 {
		t.Errorf("%d left, %d followed: want the end when the one that looks says nothing", left, len(followed))
	}
}
