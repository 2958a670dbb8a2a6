package history

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// A core node serves a table of ends for each of its replicas. See "Tables of ends" in DESIGN.md.

const (
	// tableTick is how often the tables read their new messages, which NATS then still has in memory.
	tableTick = time.Second
	// maxTableRequests limits the waiting requests of a table. Each node sends two at a time, plus one per lane.
	maxTableRequests = 1024
	tableQueue       = "tables" // the queue group of the tables of one stream
)

// tableBackoff is the pause before a replica is read again after an error.
var tableBackoff = backoff.Policy{First: time.Second, Max: 5 * time.Minute}

var errNotServing = errors.New("the replica does not serve reads")

// A Replica is a copy of a stream on this node's own server. Equal values denote the same store.
type Replica interface {
	ends.Store
	// IsServing reports whether the replica is trusted.
	IsServing() bool
}

// A LocatingReplica can use its table to read channels.
type LocatingReplica interface {
	Replica
	// UseTable is called with nil when the table is no longer usable.
	UseTable(streams.Locator)
}

// TableStats describes this node's tables of ends.
type TableStats struct {
	// Number of channels whose last position this core node keeps in memory, so that subscriptions read no history.
	Channels int `metric:"hawser_fabric_history_table_channels"`
	// Number of history streams for which this core node does not serve positions yet, because it is reading its replica.
	Loading int `metric:"hawser_fabric_history_tables_loading"`
	// Number of times that this core node dropped requests for positions because too many were waiting.
	Dropped uint64 `metric:"hawser_fabric_history_table_overflows_total"`
}

// tables starts and stops a servedTable for each replica.
type tables struct {
	// Immutable after newTables.
	history *History
	turn    chan struct{} // holds a value while a new table reads or pauses; capacity 1, never closed

	channels, loading atomic.Int64
	dropped           atomic.Uint64
}

func newTables(h *History) *tables {
	return &tables{history: h, turn: make(chan struct{}, 1)}
}

// TableStats returns the statistics of the tables of ends.
func (h *History) TableStats() TableStats {
	ts := h.tables
	return TableStats{int(ts.channels.Load()), int(ts.loading.Load()), ts.dropped.Load()}
}

// tableLoop keeps a table for each replica, and waits for their goroutines.
func (ts *tables) tableLoop(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	ticker := ticks.New(tableTick)
	defer ticker.Stop()
	served := map[string]*servedTable{}
	for {
		replicas := ts.history.node.OwnReplicas(ts.history.indexer.liveSubject())
		for name, t := range served {
			if replicas[name] != t.replica {
				t.stop()
				delete(served, name)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(replicas)) {
			if served[name] == nil {
				t := &servedTable{tables: ts, stream: name, replica: replicas[name], kick: make(chan struct{}, 1)}
				running, stop := context.WithCancel(ctx)
				served[name], t.stop = t, stop
				loops.Go(func() { t.serveLoop(running) })
			}
			wakeup.Send(served[name].kick)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// A servedTable answers the requests for one replica.
type servedTable struct {
	// Immutable after tableLoop has created it.
	tables  *tables
	stream  string
	replica Replica
	kick    chan struct{} // wakes serveLoop; capacity 1, never closed
	stop    context.CancelFunc

	counted int // the table's part of tables.channels; owned by serveLoop

	// Guarded by mu while the replica uses the table, and otherwise owned by serveLoop.
	mu       sync.Mutex
	table    *ends.Table
	isUsable bool
	failure  error // of a catch-up, until serve has returned it
}

// serveLoop builds and serves the table. It pauses while the replica is not trusted, and starts again after any other error.
func (t *servedTable) serveLoop(ctx context.Context) {
	t.table = ends.NewTable(t.replica)
	for pause := time.Duration(0); ; {
		began := time.Now()
		err := t.load(ctx)
		if err == nil {
			err = t.serve(ctx)
		}
		t.count(0)
		if err == errNotServing {
			continue
		}
		t.table = ends.NewTable(t.replica)
		if time.Since(began) > tableBackoff.Max {
			pause = 0
		}
		pause = tableBackoff.Next(pause)
		if !ticks.Sleep(ctx, pause) {
			return
		}
		if t.replica.IsServing() {
			t.tables.history.node.Log.Warn("reading a history stream again to find the positions of its channels",
				"stream", t.stream, "err", err)
		}
	}
}

// load reads the whole replica, and follows it until it serves reads.
func (t *servedTable) load(ctx context.Context) error {
	t.tables.loading.Add(1)
	defer t.tables.loading.Add(-1)
	for {
		isCurrent, err := t.loadStep(ctx)
		if err != nil || isCurrent && t.replica.IsServing() {
			return err
		}
		if isCurrent {
			select {
			case <-ctx.Done():
			case <-t.kick:
			}
		}
	}
}

// loadStep reads about one block. The new tables take turns, and together use at most half of the time.
func (t *servedTable) loadStep(ctx context.Context) (isCurrent bool, err error) {
	select {
	case t.tables.turn <- struct{}{}:
		defer func() { <-t.tables.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	began := time.Now()
	isCurrent, err = t.table.CatchUp()
	if !isCurrent {
		ticks.Sleep(ctx, time.Since(began))
	}
	return isCurrent, err
}

// serve answers requests until the table is unusable or ctx is canceled.
func (t *servedTable) serve(ctx context.Context) error {
	h := t.tables.history
	requests := make(chan *nats.Msg, maxTableRequests)
	subscription, err := h.Link.Connection.ChanQueueSubscribe(h.Reader.tableRoot+t.stream, tableQueue, requests)
	if err != nil {
		return err
	}
	defer t.lend(ctx)()
	for err = t.respond(ctx, nil); err == nil; {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-t.kick:
			err = t.respond(ctx, nil)
		case m := <-requests:
			err = t.respond(ctx, appendWaiting([]*nats.Msg{m}, requests))
		}
	}
	_ = subscription.Unsubscribe() // fails only if the NATS connection is closed
	for _, m := range appendWaiting(nil, requests) {
		reply(m, nil)
	}
	return err
}

func appendWaiting(all []*nats.Msg, requests chan *nats.Msg) []*nats.Msg {
	for range len(requests) {
		all = append(all, <-requests)
	}
	return all
}

// lend lets the replica use the table until the returned function is called.
func (t *servedTable) lend(ctx context.Context) (takeBack func()) {
	setUsable := func(isUsable bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.isUsable, t.failure = isUsable, nil
	}
	setUsable(true)
	replica, canLocate := t.replica.(LocatingReplica)
	if !canLocate {
		return func() { setUsable(false) }
	}
	replica.UseTable(func(subject string, count, at, from uint64, limit int) ([]uint64, uint64, bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		if !t.isUsable || t.catchUp(ctx) != nil {
			return nil, 0, false
		}
		return t.table.Locate(subject, count, at, from, limit)
	})
	return func() {
		replica.UseTable(nil)
		setUsable(false)
	}
}

// catchUp makes the table current. It requires mu.
func (t *servedTable) catchUp(ctx context.Context) error {
	for isCurrent := false; !isCurrent && t.failure == nil; {
		if isCurrent, t.failure = t.table.CatchUp(); t.failure == nil {
			t.failure = ctx.Err()
		}
	}
	return t.failure
}

// respond serves all requests with one catch-up, which begins after they have arrived.
func (t *servedTable) respond(ctx context.Context, requests []*nats.Msg) error {
	maxBytes := min(digestPageBytes, int(t.tables.history.Link.Connection.MaxPayload()))
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.catchUp(ctx)
	if err == nil && !t.replica.IsServing() {
		err = errNotServing
	}
	t.count(t.table.Channels())
	for _, m := range requests {
		var response []byte
		if err == nil {
			response = t.table.Respond(m.Data, maxBytes)
		}
		reply(m, response)
	}
	return err
}

func reply(m *nats.Msg, response []byte) {
	if bus.IsInbox(m.Reply) {
		_ = m.Respond(response) // without a response, the request is repeated
	}
}

func (t *servedTable) count(channels int) {
	t.tables.channels.Add(int64(channels - t.counted))
	t.counted = channels
}
