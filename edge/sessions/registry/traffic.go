package registry

import (
	"context"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/edge/observe/traffic"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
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

// handleArchives returns the sums that this node has collected, in the order of Registry.archives.
func (r *Registry) handleArchives(struct{}) (all []archiveState) {
	for _, a := range r.archives {
		all = append(all, a.export())
	}
	return all
}

// KeepTraffic collects each completed step while isVoter returns true, so that any leader has the steps of the
// nodes that have stopped since. It runs until ctx is done.
func (r *Registry) KeepTraffic(ctx context.Context, isVoter func() bool) {
	for range ticks.Each(ctx, traffic.Fine) {
		if isVoter() && ticks.Sleep(ctx, stepGrace) {
			for _, a := range r.archives {
				r.collectTraffic(ctx, a)
			}
		}
	}
}

// collectTraffic adds the nodes' new steps to an archive, and returns the nodes that did not respond.
func (r *Registry) collectTraffic(ctx context.Context, a *trafficArchive) (unanswered []string) {
	nodes := r.sessionNodeIDs()
	if len(nodes) > 1 && !r.hasAskedForArchives.Swap(true) {
		r.adoptArchives(ctx, nodes[1:])
	}
	now := time.Now()
	ask := &clusterv1.TrafficAsk{StepSeconds: uint32(a.length / time.Second), After: a.completeThrough(nodes)}
	answers, unanswered := requestAll(ctx, r, nodes, trafficCall, ask)
	a.add(answers, len(nodes), now)
	return unanswered
}

// adoptArchives fetches what the other voters collected before this node started.
func (r *Registry) adoptArchives(ctx context.Context, nodes []string) {
	answers, _ := requestAll(ctx, r, nodes, archivesCall, struct{}{}) // steps that remain incomplete are marked
	for _, all := range answers {
		for i := range min(len(all), len(r.archives)) {
			r.archives[i].adopt(all[i])
		}
	}
}

// Traffic implements admin.Overview.
func (r *Registry) Traffic(ctx context.Context, step time.Duration, after int64) (*api.Traffic, error) {
	a := r.archives[0]
	if step == traffic.Coarse {
		a = r.archives[1]
	}
	t := &api.Traffic{StepSeconds: int(step / time.Second), Unanswered: r.collectTraffic(ctx, a)}
	t.Steps = a.stepsAfter(after)
	if j := r.Journal(); j != nil && len(t.Steps) > 0 {
		// A crashed node cannot report its closes. While the journal is unavailable, no crash is recorded.
		_ = refreshBriefly(ctx, j.Tally())
		crashed := j.Tally().CrashCloses(step)
		for _, s := range t.Steps {
			if n := crashed[s.Time.Unix()]; n > 0 {
				s.Closed[cause.NodeLost.String()] += n
			}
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
