package entry

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"

	"hawser/proto/names"
	"hawser/proto/support/refusals"
)

// maxSamples limits the channels that a node watches for unforwarded publications.
const maxSamples = 32

// unforwarded detects backends that use hw.fire for a class with PubOnly. Such a backend usually makes the mistake
// on all channels, so a node watches only a sample of those that its clients have subscribed to recently.
type unforwarded struct {
	offered chan string          // hw.fire subjects; capacity maxSamples, never closed
	in      chan *nats.Msg       // their publications; never closed
	subs    []*nats.Subscription // oldest first; each ends after one message; owned by ForwardLoop
}

func newUnforwarded() unforwarded {
	return unforwarded{offered: make(chan string, maxSamples), in: make(chan *nats.Msg, 2*maxSamples)}
}

// WatchForMistakes proposes the hw.fire subject of a channel with Class.PubOnly for the sample. It never blocks.
func (r *Router) WatchForMistakes(subject string) {
	select {
	case r.forwarder.unforwarded.offered <- subject:
	default:
	}
}

// sampleUnforwarded adds the offered subjects to the sample.
func (r *Router) sampleUnforwarded() {
	u := &r.forwarder.unforwarded
	for range len(u.offered) {
		subject := <-u.offered
		// Replace an existing subscription to this subject, which is lost if the node switches to another
		// core node. If there is none and the sample is full, remove the oldest subscription.
		i := slices.IndexFunc(u.subs, func(s *nats.Subscription) bool { return s.Subject == subject })
		if i >= 0 || len(u.subs) == maxSamples {
			i = max(i, 0)
			r.endpoint.Lanes[0].Forget(u.subs[i])
			u.subs = slices.Delete(u.subs, i, i+1)
		}
		// Subscribing fails only if the NATS connection is closed.
		if sub, err := r.endpoint.Lanes[0].Link.Connection.ChanSubscribe(subject, u.in); err == nil {
			_ = sub.AutoUnsubscribe(1)
			u.subs = append(u.subs, sub)
		}
	}
}

// reportUnforwarded warns of a sampled publication, unless the forwarding node receives it for another class.
func (r *Router) reportUnforwarded(m *nats.Msg) {
	r.endpoint.Lanes[0].Forget(m.Sub)
	_, tenant, channel := r.subjects.Parse(m.Subject)
	isForwarded := slices.ContainsFunc(r.forwarder.subjects, func(filter string) bool {
		return names.Overlap(filter, m.Subject)
	})
	if r.cfg.Rules.ClassOf(channel).PubOnly && !isForwarded {
		r.endpoint.LogDrop(m.Subject, refusals.Refusal{
			Reason: "wrong_subject",
			Problem: fmt.Sprintf("this is the wrong NATS subject for a Pusher cache channel; publish to %q",
				r.subjects.Pub+tenant+"."+names.Subject(channel)),
		})
	}
}
