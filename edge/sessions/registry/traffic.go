package registry

import (
	"context"
	"maps"
	"slices"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/edge/observe/traffic"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

var _ admin.Overview = (*Registry)(nil)

// stepGrace is how long to wait before showing a completed interval of the traffic history.
// The delay gives every node time to record the interval, despite small differences between
// the nodes' clocks and timers.
const stepGrace = time.Second

// handleTraffic returns this node's traffic history.
func (r *Registry) handleTraffic(ask *clusterv1.TrafficAsk) *clusterv1.TrafficAnswer {
	return &clusterv1.TrafficAnswer{Steps: r.Steps(time.Duration(ask.GetStepSeconds())*time.Second, ask.GetAfter())}
}

// Traffic implements admin.Overview.
func (r *Registry) Traffic(ctx context.Context, step time.Duration, after int64) (*api.Traffic, error) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), trafficCall, &clusterv1.TrafficAsk{StepSeconds: uint32(step / time.Second), After: after})
	all := map[int64]*clusterv1.TrafficStep{}
	nodes := map[int64]int{} // number of nodes that recorded each step
	for _, a := range answers {
		for i, s := range a.GetSteps() {
			if i == 0 || a.Steps[i-1].GetBegan() != s.GetBegan() { // a delayed node can record a step twice
				nodes[s.GetBegan()]++
			}
			if all[s.GetBegan()] == nil {
				all[s.GetBegan()] = &clusterv1.TrafficStep{Began: s.GetBegan()}
			}
			traffic.Add(all[s.GetBegan()], s)
		}
	}
	t := &api.Traffic{StepSeconds: int(step / time.Second), Steps: []api.TrafficStep{}, Unanswered: unanswered}
	newest := time.Now().Add(-step - stepGrace).Unix()
	for _, began := range slices.Sorted(maps.Keys(all)) {
		if began <= newest {
			s := stepOf(all[began])
			s.Partial = nodes[began] < len(answers)+len(unanswered)
			t.Steps = append(t.Steps, s)
		}
	}
	return t, nil
}

func stepOf(s *clusterv1.TrafficStep) api.TrafficStep {
	step := api.TrafficStep{Time: time.Unix(s.GetBegan(), 0).UTC(), Connections: s.GetConnections(), Opened: s.GetOpened(), Closed: map[string]uint64{},
		Refused: s.GetRefused(), Received: s.GetReceived(), ReceivedBytes: s.GetReceivedBytes(), Delivered: s.GetDelivered(),
		WrittenBytes: s.GetWrittenBytes(), Dropped: s.GetDropped(),
		APICalls: s.GetApiCalls(), APIErrors: s.GetApiErrors(), APIPublications: s.GetApiPublications(), NATSMessages: s.GetNatsMessages(),
		HookCalls: s.GetHookCalls(), HookErrors: s.GetHookErrors()}
	for code, n := range s.GetClosed() {
		step.Closed[cause.Of(cause.Code(code)).Name] += n
	}
	if s.GetTrips() > 0 {
		step.LatencyMS = float64(s.GetTripsUs()) / float64(s.GetTrips()) / 1000
	}
	return step
}
