//go:build slow

package clustered

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/sim/testbed/ledger"
)

// streamKind names one of the streams of the storage part.
type streamKind string

const historyKind, stateKind, keptKind streamKind = "history", "state", "kept"

// position is a comparable clientv1.Position.
type position struct {
	epoch string
	seq   uint64
}

func (p position) String() string { return fmt.Sprintf("%s/%d", p.epoch, p.seq) }

func (p position) precedes(q position) bool { return p.epoch == q.epoch && p.seq < q.seq }

// A write is one publication, update or purge. If it is not confirmed, it may take effect at any later time, or never.
type write struct {
	channel *channel
	index   int // in channel.writes
	id      int // of the call, and the beginning of the data
	written int // the value of record.written before the write
	began   time.Time

	ended       time.Time // zero while the call is in progress
	isConfirmed bool
	isDurable   bool // it was confirmed, and no incident may lose it
	isPurge     bool // set when the call ends
	at          position
}

// channel is a quiet channel. It has at most one call in progress, so its confirmed writes have an order.
type channel struct {
	name        string
	kind        streamKind
	isPurgeable bool

	// Guarded by record.mu.
	writes    []*write
	saved     []*cursor           // the positions of clients that have left
	newest    *cursor             // the one that was saved last, or nil
	parked    *cursor             // the newest one when the incident began, or nil
	lastPurge *write              // the newest durable purge, or nil
	states    map[position]string // the keys that a client had at each position
}

// findWrite returns the write that has the given data, or nil. The caller holds record.mu.
func (c *channel) findWrite(data []byte) *write {
	text, _, _ := strings.Cut(strings.TrimPrefix(string(data), `"`), " ")
	id, _ := strconv.Atoi(text) // no call has the ID 0
	if i := slices.IndexFunc(c.writes, func(w *write) bool { return w.id == id }); i >= 0 {
		return c.writes[i]
	}
	return nil
}

// tally shows how much a run has checked.
type tally struct {
	Confirmed, Failed, Delivered, Recovered, Gaps, States, Epochs int
	Purges, ReadsAfterPurge, Retained                             int
}

// record holds what the backend has written and what the clients have received. The ledger of the testbed cannot
// do that, because its clients never return to an earlier position.
type record struct {
	// Immutable after newRecord.
	plan                        storagePlan
	log                         *slog.Logger
	quiet, boards, bulk, probes []*channel
	kept, purged, dormant       []*channel
	burst                       []*channel
	busy                        *channel

	ledger ledger.Ledger // holds only the violations

	mu        sync.Mutex // guards the remaining fields, and all channels and cursors
	calls     int
	written   int                     // an upper bound of the bytes that the history stream has stored
	epochs    map[streamKind][]string // in the order of their appearance
	mayLose   bool                    // the current incident may end the epochs
	lossEnded time.Time               // when the last such incident was over
	counts    tally

	isSuspended     bool // see suspendDurability
	suspensionEnded time.Time
}

func newRecord(p storagePlan, log *slog.Logger) *record {
	channels := func(prefix string, kind streamKind, count int) (all []*channel) {
		for i := range count {
			all = append(all, &channel{name: fmt.Sprint(prefix, i), kind: kind, states: map[position]string{}})
		}
		return all
	}
	purgeable := func(name string, pairs int) (all []*channel) {
		for i := range pairs {
			all = append(all, &channel{name: fmt.Sprint("kept:", name, i), kind: keptKind, isPurgeable: true},
				&channel{name: fmt.Sprint("board:", name, i), kind: stateKind, isPurgeable: true})
		}
		return all
	}
	return &record{
		plan:   p,
		log:    log,
		quiet:  channels("quiet:", historyKind, quietChannels),
		boards: channels("board:", stateKind, boardChannels),
		bulk:   channels("quiet:bulk", historyKind, bulkChannels),
		probes: slices.Concat(channels("quiet:probe", historyKind, 1), channels("board:probe", stateKind, 1),
			channels("kept:probe", keptKind, 1)),
		burst:   channels("quiet:burst", historyKind, burstChannels),
		kept:    channels("kept:", keptKind, keptChannels),
		busy:    channels("kept:busy", keptKind, 1)[0],
		purged:  purgeable("purged", purgedChannels),
		dormant: purgeable("dormant", len(p.incidents)),
		epochs:  map[streamKind][]string{},
	}
}

func (r *record) lock() (unlock func()) {
	r.mu.Lock()
	return r.mu.Unlock
}

func (r *record) subscribable() []*channel { return slices.Concat(r.quiet, r.boards) }

// verdict returns errViolation if a violation has been reported.
func (r *record) verdict() error {
	if _, total := r.ledger.Violations(); total > 0 {
		return errViolation
	}
	return nil
}

// begin records a call for those of the channels that have none in progress.
func (r *record) begin(channels []*channel, padding int) (writes []*write) {
	const overheadBytes = 250 // more than the subject, the headers and the record of a stored message
	defer r.lock()()
	r.calls++
	before := r.written
	for _, c := range channels {
		if len(c.writes) > 0 && c.writes[len(c.writes)-1].ended.IsZero() {
			continue
		}
		w := &write{channel: c, index: len(c.writes), id: r.calls, written: before, began: time.Now()}
		c.writes, writes = append(c.writes, w), append(writes, w)
		if c.kind == historyKind {
			r.written += padding + overheadBytes
		}
	}
	return writes
}

func (r *record) abandon(w *write) {
	defer r.lock()()
	w.ended = time.Now()
	r.counts.Failed++
}

func (r *record) confirm(w *write, node string, at *clientv1.Position) {
	defer r.lock()()
	w.ended, w.at = time.Now(), position{at.GetIncarnation(), at.GetSeq()}
	r.markConfirmed(w)
	if w.at.epoch == "" || w.at.seq == 0 {
		r.ledger.Report("position", "%s has confirmed a write to %s without a position", node, w.channel.name)
		return
	}
	if w.channel.kind != keptKind { // the plan judges only the epochs of the streams that have its storage
		r.observeEpoch(w.channel.kind, w.at.epoch)
	}
}

// markConfirmed records the success of a call. The caller holds r.mu.
func (r *record) markConfirmed(w *write) {
	w.isConfirmed, w.isDurable = true, !r.isSuspended && w.began.After(r.suspensionEnded)
	r.counts.Confirmed++
}

// observeEpoch reports a new epoch that no incident explains. The caller holds r.mu.
func (r *record) observeEpoch(kind streamKind, epoch string) {
	known := r.epochs[kind]
	if slices.Contains(known, epoch) {
		return
	}
	r.epochs[kind] = append(known, epoch)
	if len(known) == 0 {
		return
	}
	r.counts.Epochs++
	r.log.Info("a new epoch appears", "stream", kind, "epoch", epoch)
	if !r.mayLose {
		r.ledger.Report(ledger.Recovery, "the %s stream has changed its epoch from %s to %s without need",
			kind, known[len(known)-1], epoch)
	}
}

func (r *record) currentEpochs() map[streamKind]string {
	defer r.lock()()
	current := map[streamKind]string{}
	for kind, all := range r.epochs {
		current[kind] = all[len(all)-1]
	}
	return current
}

// permitLoss begins or ends a period in which the streams may lose confirmed writes, if they end their epochs.
func (r *record) permitLoss(permits bool) {
	defer r.lock()()
	if r.mayLose {
		r.lossEnded = time.Now()
	}
	r.mayLose = permits
}

// mayHaveLostSince reports whether such a period has followed the given time. The caller holds r.mu.
func (r *record) mayHaveLostSince(t time.Time) bool { return r.mayLose || !t.After(r.lossEnded) }
