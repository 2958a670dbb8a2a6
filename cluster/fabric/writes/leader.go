package writes

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
)

const (
	// queryInterval is how often a silent stream is asked for its leader. With the round trip, a new leader is found
	// no later than by a write that is repeated every probeInterval.
	queryInterval = 200 * time.Millisecond
	// maxQueryPause limits the growing pause between the queries of a leader that responds. It is less than the time
	// in which a failed leader is replaced.
	maxQueryPause = time.Second
)

// A leaderWatch tells a slow stream from one that has lost writes, by asking the stream for its leader. JetStream
// also announces elections, but an announcement can be lost, and the permissions for external NATS exclude them.
// It is guarded by repeater.mu.
// A test message on the stream's subject cannot replace the query, because backends would receive it.
type leaderWatch struct {
	leader   string    // the last known leader; empty before the first query
	queries  uint64    // the number of the latest query
	resolved uint64    // no earlier query needs a response
	nextAt   time.Time // the earliest time for the next query
}

// reset is called when the stream has acknowledged a write, which makes the open queries irrelevant.
func (l *leaderWatch) reset() { l.resolved, l.nextAt = l.queries, time.Time{} }

// watchLeader sends a query if one is due for the oldest write.
func (q *queue) watchLeader(w *write, now time.Time) {
	l := &q.watch
	waited := min(now.Sub(w.queuedAt), now.Sub(q.ackedAt))
	if waited < queryInterval || now.Before(l.nextAt) {
		return
	}
	l.queries++
	l.nextAt = now.Add(queryInterval)
	number := l.queries
	q.calls = append(q.calls, func() {
		checked := q.stream.Leader()
		q.repeater.cfg.FindLeader(q.stream, func(leader string) {
			q.repeater.mu.Lock()
			l.leader = cmp.Or(l.leader, checked)
			q.handleLeader(number, leader, waited)
			q.runAndUnlock()
		})
	})
}

// handleLeader handles the leader's response to a query that was sent when the stream had been silent for the given time.
func (q *queue) handleLeader(number uint64, leader string, waited time.Duration) {
	l, now := &q.watch, time.Now()
	if number <= l.resolved {
		return
	}
	// If an earlier query got no response, the stream had no leader or the path to it has dropped messages.
	isSignOfLoss := leader != l.leader || number > l.resolved+1
	l.leader, l.resolved = leader, number
	if !isSignOfLoss {
		l.nextAt = now.Add(min(waited, maxQueryPause))
		return
	}
	q.calls = append(q.calls, q.stream.ScheduleCheck) // updates the result of Leader
	q.repeatLost(now)
}

// repeatLost treats all attempts in flight as lost, and probes the stream.
func (q *queue) repeatLost(now time.Time) {
	for _, w := range q.writes[:q.sent] {
		w.retryAt = now
	}
	if len(q.writes) > 0 {
		q.checkOldest(now)
	}
}

// HandleElection repeats the pending writes of a stream that has announced a new leader. It does not block.
func (w *Writer) HandleElection(s *history.Stream) { w.repeater.handleElection(s) }

func (r *repeater) handleElection(s destination) {
	r.mu.Lock()
	q := r.queues[s]
	if q == nil || len(q.writes) == 0 {
		r.mu.Unlock()
		return
	}
	// A leader subscribes just after its announcement, so a refusal of this probe must not cause a long pause.
	q.writes[0].failures = 0
	q.repeatLost(time.Now())
	q.runAndUnlock()
}

// findLeader implements repeaterConfig.FindLeader.
func (w *Writer) findLeader(s destination, found func(leader string)) {
	query := bus.Outgoing{Subject: w.cfg.APIPrefix + "STREAM.INFO." + s.(*history.Stream).Name}
	w.sendOnce(query, func(response []byte, err error) {
		var info struct{ Cluster *jetstream.ClusterInfo }
		if err != nil || json.Unmarshal(response, &info) != nil || info.Cluster == nil {
			return
		}
		if streams.IsFromLeader(info.Cluster) && !streams.MayBeReplaced(info.Cluster) {
			found(info.Cluster.Leader)
		}
	})
}
