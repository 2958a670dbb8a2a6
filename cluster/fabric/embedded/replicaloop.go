package embedded

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// maxWaitingReads limits the queries that wait for one replica. A node sends at most 64 per stream.
	maxWaitingReads = 2048
	// maxWaitingLeaderReads limits the queries that wait for a stream's leader. A node sends at most 128 per stream.
	maxWaitingLeaderReads = 16384
	readQueue             = "replicas" // the queue group of the trusted replicas of one stream
)

// replicaLoop reviews a replica until it is trusted, and responds to reads for as long as it stays trusted.
func (e *Server) replicaLoop(ctx context.Context, v *verdict) {
	name := v.replica.name
	r := &review{Server: e, verdict: v, inquiry: streams.Inquiry{Prefix: e.cfg.Prefix, Log: e.log}}
	stuck := e.log.New(conditions.Kind{
		Began: "this node's replica of a stream is not trusted, and serves no reads",
		Over:  "this node's replica of a stream is no longer waiting to be trusted",
		Grace: time.Minute,
	}, "stream", name)
	defer stuck.Report(nil)
	// Subscribing comes first, because a node reads as soon as a report says that the replica is trusted.
	reads := &replicaReads{Server: e, verdict: v, queries: make(chan *nats.Msg, maxWaitingReads)}
	defer reads.close()
	stop, err := reads.serveAsLeader()
	if err != nil {
		return // the connection is closed
	}
	defer stop()
	r.beforeTrust = reads.open
	isDamageLogged := false
	for pause := time.Duration(0); ctx.Err() == nil; {
		if why := v.describeDamage(); why != nil && !isDamageLogged {
			isDamageLogged = true
			e.log.Warn("this node's replica of a stream is damaged; check the disk", "stream", name, "err", why)
		}
		err := r.run(ctx)
		if stuck.Report(err); err == nil {
			e.witness.settle(name)
			reads.serve(ctx)
			pause = 0
		}
		reads.close()
		// A query shortens the pause, but only to a tenth, because every node may be sending them.
		pause = reviewBackoff.Next(pause)
		if ticks.Sleep(ctx, pause/10) {
			select {
			case <-ctx.Done():
			case <-v.kick:
			case <-time.After(pause):
			}
		}
	}
}

// replicaReads responds to the queries for one replica. It is owned by replicaLoop, but respond is safe for concurrent use.
type replicaReads struct {
	*Server
	verdict *verdict
	queries chan *nats.Msg // never closed
}

func (r *replicaReads) open() error {
	connection, subject := r.witness.connection, streams.TrustedReadSubject(r.cfg.Prefix, r.verdict.replica.name)
	subscription, err := connection.ChanQueueSubscribe(subject, readQueue, r.queries)
	r.verdict.reads.Store(subscription)
	return err
}

// serve returns when the replica is no longer trusted.
func (r *replicaReads) serve(ctx context.Context) {
	for r.verdict.IsServing(); r.verdict.current() == streams.Trusted; {
		r.snapshotIfRequested(r.verdict)
		select {
		case <-ctx.Done():
			return
		case <-r.verdict.kick:
		case m := <-r.queries:
			r.respond(m, r.verdict.read)
		}
	}
}

func (r *replicaReads) respond(m *nats.Msg, read func(*streams.Query) (streams.Page, error)) {
	v := r.verdict
	var q streams.Query
	if !bus.IsInbox(m.Reply) || json.Unmarshal(m.Data, &q) != nil {
		return
	}
	if _, last, _ := v.replica.Bounds(); last < q.MinLast { // the replica may still have purged messages
		_ = m.Respond(nil)
		return
	}
	page, err := read(&q)
	if q.WantsFirst {
		page.First, _, _ = v.replica.Bounds()
	}
	if v.noteError(err) != nil || !v.IsServing() {
		_ = m.Respond(nil) // without a response, the query is repeated too
		return
	}
	for chunk := range page.Chunks(int(r.witness.connection.MaxPayload())) {
		_ = m.Respond(chunk) // the reader notices a missing chunk
	}
}

// close refuses the waiting queries, so that their senders turn to another replica at once.
func (r *replicaReads) close() {
	r.verdict.stopReads()
	for range len(r.queries) {
		if m := <-r.queries; bus.IsInbox(m.Reply) {
			_ = m.Respond(nil)
		}
	}
}
