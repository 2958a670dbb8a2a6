package report

import (
	"slices"
	"strings"
	"time"

	"hawser/sim/event"
)

// outages measures the longest interruptions of service.
type outages struct {
	publish, ready time.Duration

	sent     map[string]time.Duration // when each unanswered publication was sent, by ID
	accepted map[string]time.Duration // when a publication was last acknowledged, by channel
	failing  map[string]time.Duration // since when all publications have failed, by channel
	starting map[string]bool          // the nodes that have not reported their readiness since they started
	unready  event.Moment             // set while no node is ready
	isInUse  bool                     // a fault has begun or a client has connected, so the cluster has formed
}

func newOutages() outages {
	return outages{
		sent:     make(map[string]time.Duration),
		accepted: make(map[string]time.Duration),
		failing:  make(map[string]time.Duration),
		starting: make(map[string]bool),
	}
}

// observe records an event that has already been applied to the state.
func (o *outages) observe(e *event.Event, state *event.State) {
	switch e.Kind {
	case event.Published:
		o.sent[e.ID] = e.At
	case event.Acked, event.Confirmed, event.Refused, event.Unknown:
		o.observeAnswer(e)
	case event.Connected, event.FaultBegan:
		o.isInUse = true
	case event.NodeStarted:
		o.starting[e.Node] = true
	case event.Ready:
		delete(o.starting, e.Node)
		o.observeReadiness(e, state)
	case event.NodeCrashed, event.NodeStopped, event.NodePaused, event.NodeResumed, event.Settled:
		o.observeReadiness(e, state)
	}
}

// observeAnswer counts the time since a publication was sent, or since the first of the failures before
// it. The time before the channel's latest acknowledgment does not count, so one publisher's own
// trouble is not an outage while others succeed.
func (o *outages) observeAnswer(e *event.Event) {
	since, isKnown := o.sent[e.ID]
	if !isKnown {
		return
	}
	delete(o.sent, e.ID)
	since = max(since, o.accepted[e.Channel])
	if e.Kind == event.Acked || e.Kind == event.Confirmed {
		o.accepted[e.Channel] = e.At
		delete(o.failing, e.Channel)
	} else {
		if first, isFailing := o.failing[e.Channel]; isFailing {
			since = min(since, first)
		}
		o.failing[e.Channel] = since
	}
	o.publish = max(o.publish, e.At-since)
}

func (o *outages) observeReadiness(e *event.Event, state *event.State) {
	if o.unready.Happened {
		o.ready = max(o.ready, e.At-o.unready.At)
	}
	isReady := func(n *event.Node) bool { return n.Up && !n.Paused && !n.NotReady && !o.starting[n.ID] }
	switch {
	case !o.isInUse || state.Settled.Happened || slices.ContainsFunc(state.Nodes, isReady):
		o.unready = event.Moment{}
	case !o.unready.Happened:
		o.unready = event.Moment{At: e.At, Happened: true}
	}
}

// outageFigures lists the metrics that measure an outage, each with the words that follow its value.
var outageFigures = []struct{ name, meaning string }{
	{"outage.publish", "without an acknowledged publication"},
	{"outage.ready", "without a ready node"},
	{"offline.max", "offline for a client"},
}

// LongestOutage returns the longest time without an acknowledged publication or without a ready node.
func (r *Result) LongestOutage() time.Duration {
	return time.Duration(max(r.Figures["outage.publish"], r.Figures["outage.ready"]) * float64(time.Second))
}

// DescribeOutages returns the longest outage of each kind in a set of metrics.
func DescribeOutages(figures map[string]float64) string {
	var all []string
	for _, f := range outageFigures {
		if seconds := figures[f.name]; seconds > 0 {
			all = append(all, Figure{Unit: "s"}.Format(seconds)+" "+f.meaning)
		}
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}
