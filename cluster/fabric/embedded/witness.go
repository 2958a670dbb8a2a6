package embedded

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// announceBackoff is the pause between the announcements of a power loss. It starts again with each new route.
var announceBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 5 * time.Second}

// A witness tells a streams.Inquiry whether this server's replicas can be trusted, and lists the
// streams that reviewLoop must review.
type witness struct {
	// Immutable after the server has started.
	connection *nats.Conn // nil if the server has no streams of channels
	marker     *marker
	kick       chan struct{} // wakes reviewLoop; capacity 1, never closed

	// Guarded by mu.
	mu       sync.Mutex
	isListed bool             // until then, a loss applies to every stream
	pending  map[string]bool  // the streams to review; true if the loss applies to the stream
	compared map[string]int64 // the LossRecord.ElectedAt for which each replica has been compared
}

// openWitness must be called as soon as the server runs, because an Inquiry trusts a server that does not subscribe.
func (e *Server) openWitness(s *server.Server) (err error) {
	if e.durability.marker == nil || e.cfg.Prefix == "" {
		return nil
	}
	w := &e.witness
	w.marker, w.kick = e.durability.marker, make(chan struct{}, 1)
	w.pending, w.compared = map[string]bool{}, map[string]int64{}
	w.connection, err = nats.Connect("", nats.Name("hawser "+e.cfg.NodeID+" replicas"), nats.InProcessServer(s),
		nats.UserInfo(e.cfg.User, e.cfg.Password), nats.Token(e.cfg.Token), nats.Timeout(startTimeout),
		nats.MaxReconnects(-1))
	if err == nil {
		_, err = w.connection.Subscribe(streams.ReplicaSubject(e.cfg.Prefix, s.Name()), w.handleQuery)
	}
	if err == nil {
		err = w.connection.Flush()
	}
	if err != nil {
		return fmt.Errorf("fabric: cannot connect to the embedded NATS server: %w", err)
	}
	return nil
}

func (w *witness) close() {
	if w.connection != nil {
		w.connection.Close()
	}
}

func (w *witness) handleQuery(m *nats.Msg) {
	var q streams.ReplicaQuery
	if json.Unmarshal(m.Data, &q) == nil {
		response, _ := json.Marshal(w.report(q)) // cannot fail
		_ = m.Respond(response)                  // the Inquiry asks again
	}
}

// report also schedules a review if the query reveals that the other replicas have lost power.
func (w *witness) report(q streams.ReplicaQuery) (r streams.ReplicaReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isSuspect, isPending := w.pending[q.Stream]
	if isSuspect || !w.isListed {
		r.Loss = w.marker.pendingLoss()
	}
	r.IsComparing = w.compared[q.Stream] != q.ElectedAt
	if r.IsComparing && !isPending {
		w.pending[q.Stream] = false
		wakeup.Send(w.kick)
	}
	return r
}

// needsList reports whether there is a loss for which setSuspects has not been called.
func (w *witness) needsList() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.isListed && w.marker.pendingLoss() != ""
}

// setSuspects limits the loss to the given streams, so that later streams keep their epochs.
func (w *witness) setSuspects(names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isListed = true
	for _, name := range names {
		w.pending[name] = true
	}
}

// remaining returns the streams to review. It forgets the loss if that applies to none of them.
func (w *witness) remaining() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isListed && !slices.Contains(slices.Collect(maps.Values(w.pending)), true) {
		w.marker.forgetLoss()
	}
	return slices.Sorted(maps.Keys(w.pending))
}

func (w *witness) recordComparison(stream string, electedAt int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.compared[stream] = electedAt
}

func (w *witness) finishReview(stream string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.pending, stream)
}

// announceLoop tells the nodes that kept running of this server's power loss, until the streams have accounted
// for it. The announcement must follow a new route closely, because the route may allow an election.
func (e *Server) announceLoop(ctx context.Context) {
	w := &e.witness
	var routes int
	var pause time.Duration
	var nextAt time.Time
	for loss := w.marker.pendingLoss(); loss != ""; loss = w.marker.pendingLoss() {
		if now := e.server.NumRoutes(); now != routes {
			routes, pause, nextAt = now, 0, time.Time{}
		}
		if !time.Now().Before(nextAt) {
			_ = w.connection.Publish(streams.LossSubject(e.cfg.Prefix), []byte(loss)) // repeated in any case
			pause = announceBackoff.Next(pause)
			nextAt = time.Now().Add(pause)
		}
		if !ticks.Sleep(ctx, announceBackoff.First) {
			return
		}
	}
}
