package embedded

import (
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/embedded/private"
)

// A restart of JetStream has two faults in nats-server 2.15.3 (see enableJetStream). The server subscribes to the
// JetStream API before it has loaded its streams and rejoined its cluster. Meanwhile, it answers the requests of all
// nodes as a standalone server would. It also keeps its earlier subscription, and then executes each request twice.

// apiExample is a subject that only the subscriptions to the whole API match.
const apiExample = "$JS.API.STREAM.INFO.example"

// raftSubjects matches the subjects of all Raft groups (see raftAllSubj in raft.go).
const raftSubjects = "$NRG.>"

// An apiHold keeps the requests to the JetStream API from a server while it restarts JetStream.
type apiHold struct {
	mu   sync.Mutex
	list *server.Sublist // of the system account; nil unless JetStream is restarting; guarded by mu
	held []any           // the subscriptions that have been taken from list; guarded by mu
}

// begin removes the subscriptions of the stopped JetStream for good.
func (h *apiHold) begin(s *server.Server) {
	list := sublistOf(s.SystemAccount())
	if list == nil {
		return
	}
	takeOwnSubscriptions(list, list.Match(apiExample))
	// The restart replaces the API's queues, which earlier requests have read without a lock. Those requests have then
	// locked a queue, and so does this call, which therefore orders their reads before the replacement.
	s.Ipqueuesz(&server.IpqueueszOptions{})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.list = list
}

// hold takes the new subscription away until end is called. The server's log calls it before each stream is loaded.
func (h *apiHold) hold() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.list != nil {
		h.held = append(h.held, takeOwnSubscriptions(h.list, h.list.Match(apiExample))...)
	}
}

// end restores the new subscription, unless JetStream has failed to start.
func (h *apiHold) end(hasStarted bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, subscription := range h.held {
		if hasStarted {
			_ = callWith(h.list.Insert, subscription) // fails only for an invalid subject
		}
	}
	h.list, h.held = nil, nil
}

// deafenCluster removes the subscriptions through which JetStream receives the requests to its API and the messages of its
// Raft groups, until it is restarted. It takes no lock of JetStream.
func deafenCluster(s *server.Server) {
	if list := sublistOf(s.SystemAccount()); list != nil {
		takeOwnSubscriptions(list, list.Match(apiExample))
		takeOwnSubscriptions(list, list.ReverseMatch(raftSubjects))
	}
}

// deafenStream removes the subscriptions through which a leader receives the writes to its stream. They would otherwise
// fill the stream's queue, and the server would then refuse each write before the next leader could confirm it.
func deafenStream(r Replica) {
	if list := sublistOf(r.account); list != nil {
		for _, subject := range exampleSubjects(r.config().Subjects) {
			takeOwnSubscriptions(list, list.Match(subject))
		}
	}
}

// takeOwnSubscriptions removes the server's own subscriptions among the matches from a list. Those of routes and
// clients have no callback.
func takeOwnSubscriptions(list *server.Sublist, matches *server.SublistResult) (taken []any) {
	plain := private.PlainMatches.Of(matches)
	for i := range plain.Len() {
		if subscription := plain.Index(i).Pointer(); !private.SubscriptionCallback.Of(subscription).IsNil() {
			_ = callWith(list.Remove, subscription) // fails only if it has been removed
			taken = append(taken, subscription)
		}
	}
	return taken
}

// callWith calls an exported method whose parameter has an unexported type.
func callWith[T any](method func(T) error, argument any) error { return method(argument.(T)) }
