package embedded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// witnessTick is how often witnessLoop looks for new replicas and examines the trusted ones.
const witnessTick = time.Second

// A witness holds the verdicts on this server's replicas, and reports them to the nodes and the other servers.
type witness struct {
	// Immutable after the server has started.
	connection *nats.Conn // nil if the server has no streams of channels
	api        jetstream.JetStream
	marker     *marker
	suspension *suspension   // while it is active, the witness is as silent as that of a failed node
	openedAt   time.Time     // before the server started
	kick       chan struct{} // wakes witnessLoop; capacity 1, never closed
	// syncRequests is read by syncRequestLoop, and never closed.
	syncRequests chan *nats.Msg

	dropped atomic.Uint64 // see TrustStats

	// Guarded by mu, which the server's log takes.
	mu       sync.Mutex
	verdicts map[string]*verdict // by stream name
	copied   map[string]bool     // the streams that have been copied since verdicts was last replaced
	skipped  map[string]bool     // see recordSkip
	// suspects are the streams to which the marker's loss still applies. Until it is set, the loss applies to all.
	suspects map[string]bool
	settled  map[string]bool // the streams that were trusted before suspects was set
}

// openWitness must be called as soon as the server runs, because an Inquiry trusts a server that does not subscribe.
func (e *Server) openWitness(s *server.Server) (err error) {
	if e.durability.marker == nil || e.cfg.Prefix == "" {
		return nil
	}
	w := &e.witness
	w.openedAt = time.Unix(0, e.disk.startedAt.Load())
	w.marker, w.suspension = e.durability.marker, &e.disk.suspension
	w.connection, err = nats.Connect("", nats.Name("hawser "+e.cfg.NodeID+" replicas"), nats.InProcessServer(s),
		nats.UserInfo(e.cfg.User, e.cfg.Password), nats.Token(e.cfg.Token), nats.Timeout(startTimeout),
		nats.MaxReconnects(-1), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			if errors.Is(err, nats.ErrSlowConsumer) {
				w.dropped.Add(1)
			}
		}))
	if err == nil {
		w.api, _ = jetstream.New(w.connection) // fails only for invalid options
		_, err = w.connection.Subscribe(streams.ReplicaSubject(e.cfg.Prefix, s.Name()), w.handleQuery)
	}
	if err == nil {
		_, err = w.connection.Subscribe(streams.InventorySubject(e.cfg.Prefix, s.Name()), w.handleQuery)
	}
	if err == nil {
		_, err = w.connection.ChanSubscribe(streams.SyncSubject(e.cfg.Prefix, s.Name()), w.syncRequests)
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

// find returns nil if the stream has no verdict.
func (w *witness) find(stream string) *verdict {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.verdicts[stream]
}

// recordCopy is called when a replica has been copied from its leader, on both servers.
func (w *witness) recordCopy(stream string) {
	if v := w.find(stream); v != nil {
		if group := v.replica.group(); group != nil && group.State() == server.Leader {
			return
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if v := w.verdicts[stream]; v != nil {
		v.withdraw(true)
	}
	if w.copied == nil {
		w.copied = map[string]bool{}
	}
	w.copied[stream] = true
}

func (w *witness) all() map[string]*verdict {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.verdicts)
}

func (w *witness) examineAll() {
	for _, v := range w.all() {
		v.IsServing()
	}
}

func (w *witness) handleQuery(m *nats.Msg) {
	var q streams.ReplicaQuery
	if json.Unmarshal(m.Data, &q) == nil && !w.suspension.isActive.Load() {
		response, _ := json.Marshal(w.report(&q)) // cannot fail
		_ = m.Respond(response)                   // the sender asks again
	}
}

func (w *witness) report(q *streams.ReplicaQuery) streams.ReplicaReport {
	r := streams.ReplicaReport{IsStarting: true, IsComparing: true, Verdict: streams.Unproven}
	if v := w.find(q.Stream); v == nil || !v.replica.isOpen() {
		wakeup.Send(w.kick)
	} else {
		if q.NeedsSnapshot {
			v.isSnapshotRequested.Store(true)
			wakeup.Send(v.kick)
		}
		var missing *uint64
		if q.Inventory != nil {
			missing = v.replica.countMissing(q.Inventory)
			v.IsServing() // the verdict must still hold after the comparison
		}
		r = v.report(q)
		r.Missing = missing
		if q.WantsEnd && r.Verdict == streams.Trusted {
			r.LastSeq = v.replica.state().LastSeq
		}
	}
	r.HasLeaderReads = true
	w.mu.Lock()
	isSuspect := w.suspects[q.Stream] || w.suspects == nil && !w.settled[q.Stream]
	w.mu.Unlock()
	if loss := w.marker.pendingLoss(); loss != "" && isSuspect {
		r.Loss = loss
	}
	// A leader never loses its own log, and this server cannot have voted for one that is older than it.
	r.IsHarmless = r.IsHarmless || q.Tenure > time.Since(w.openedAt) && !w.marker.hasEarlierLoss
	return r
}

// fetchInfo returns information from a leader that is in contact with a majority of the replicas.
func (w *witness) fetchInfo(ctx context.Context, name string) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
	defer cancel()
	stream, err := w.api.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	info := stream.CachedInfo()
	if !streams.IsFromLeader(info.Cluster) || streams.MayBeReplaced(info.Cluster) {
		return nil, streams.ErrLeaderless
	}
	return info, nil
}

// witnessLoop runs a replicaLoop for each replica of hawser's streams, until ctx is canceled. It also covers the
// streams that no node uses at present.
func (e *Server) witnessLoop(ctx context.Context) {
	if ticks.Await(ctx, reviewPoll, e.running.Load) != nil || e.witness.connection == nil {
		return
	}
	w := &e.witness
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { e.announceLoop(ctx) })
	loops.Go(func() { e.forgetLoop(ctx) })
	ticker := ticks.New(witnessTick)
	defer ticker.Stop()
	stops := map[*verdict]context.CancelFunc{}
	for {
		replicas, next := listReplicas(e.server), map[string]*verdict{}
		for v, stop := range stops {
			if name := v.replica.name; replicas[name] == v.replica {
				next[name] = v
			} else {
				stop()
				delete(stops, v)
			}
		}
		var added []*verdict
		for name, r := range replicas {
			if next[name] == nil && strings.HasPrefix(name, streams.Prefix(e.cfg.Prefix)) {
				next[name] = newVerdict(r, w.marker.counts, &e.disk, e.store.streamBlocksDir(name))
				added = append(added, next[name])
			}
		}
		w.mu.Lock()
		for _, v := range added {
			v.isCopy = w.copied[v.replica.name]
		}
		w.verdicts, w.copied = next, nil
		w.mu.Unlock()
		for _, v := range added {
			running, stop := context.WithCancel(ctx)
			stops[v] = stop
			loops.Go(func() { e.replicaLoop(running, v) })
		}
		select {
		case <-ctx.Done():
			return
		case <-w.kick:
			ticks.Sleep(ctx, time.Millisecond) // combines the queries of several nodes
		case <-ticker.C:
			w.examineAll()
		}
	}
}
