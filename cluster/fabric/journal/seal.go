package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/journal/losses"
	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// Chapter names one incarnation of a node, whose connections one part of the
// journal is about.
type Chapter struct {
	Node        string
	Incarnation uint64
}

// One batch that closes a lost node's accounts has at most so many records, some 80 KB,
// and beside them about so many bytes of claims.
const (
	sealBatch  = 1000
	sealClaims = 256 << 10
)

// sealTries bounds how often a seal begins anew, because others wrote at the
// same time. The writer it shuts out writes once in journalPace.
const sealTries = 20

// sealMemory are the chapters that are known to be sealed, which they stay.
type sealMemory struct {
	mu    sync.Mutex
	known map[Chapter]bool // guarded by mu; at most what the stream has
}

// Unsealed are the chapters to which something may still be written, as far as
// this node knows, in order. It asks the stream's leader.
func (j *Journal) Unsealed(ctx context.Context) ([]Chapter, error) {
	// A question that is lost with its connection has no answer, and would hold up
	// the next one for as long as ctx lasts.
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	s, err := j.api.Stream(ctx, j.stream)
	if err != nil {
		return nil, fmt.Errorf("journal: stream %s: %w", j.stream, streams.Plain(err))
	}
	info, err := s.Info(ctx, jetstream.WithSubjectFilter(j.subject+">"))
	if err != nil {
		return nil, fmt.Errorf("journal: stream %s: %w", j.stream, streams.Plain(err))
	}
	if !streams.IsOfLeader(info.Cluster) {
		return nil, fmt.Errorf("journal: stream %s has no leader", j.stream)
	}
	var open []Chapter
	there := make(map[Chapter]bool)
	j.seals.mu.Lock()
	defer j.seals.mu.Unlock()
	for subject := range info.State.Subjects {
		c, ok := j.parseChapter(subject)
		switch {
		case !ok:
		case j.seals.known[c]:
			there[c] = true
		default:
			open = append(open, c)
		}
	}
	j.seals.known = there
	slices.SortFunc(open, func(a, b Chapter) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Incarnation, b.Incarnation))
	})
	return open, nil
}

func (j *Journal) remember(c Chapter) {
	j.seals.mu.Lock()
	defer j.seals.mu.Unlock()
	if j.seals.known == nil {
		j.seals.known = make(map[Chapter]bool)
	}
	j.seals.known[c] = true
}

// Seal closes the accounts of a node's incarnation that is known to be dead,
// with the cause node_lost, and returns how many. Should it live after all, it
// is refused from the first moment: its writing fails. Several nodes may seal
// one chapter at once; each account is closed once. It blocks until it is done,
// ctx ends, or others write too often; what is done stays done, and a second
// call goes on.
func (j *Journal) Seal(ctx context.Context, c Chapter) (closed int, err error) {
	for range sealTries {
		n, err := j.sealOnce(ctx, c)
		closed += n
		if !errors.Is(err, errMoved) {
			return closed, err
		}
	}
	return closed, fmt.Errorf("journal: chapter %s/%d: others write to it all the time", c.Node, c.Incarnation)
}

// sealOnce goes on until another node writes: first a fence, which is quick,
// then the closings of what is open.
func (j *Journal) sealOnce(ctx context.Context, c Chapter) (closed int, err error) {
	subject := j.subjectOf(c.Node, c.Incarnation)
	last, err := j.last(ctx, subject)
	switch {
	case err != nil:
		return 0, err
	case last == nil: // nothing was opened, or all of it is older than MaxAge
		return 0, nil
	case last.batch.GetState() == clusterv1.JournalState_JOURNAL_STATE_SEALED:
		j.remember(c)
		return 0, nil
	case last.batch.GetState() == clusterv1.JournalState_JOURNAL_STATE_OPEN:
		if last, err = j.follow(ctx, subject, last, nil, clusterv1.JournalState_JOURNAL_STATE_FENCED); err != nil {
			return 0, err
		}
	}
	left, err := j.leftOpen(ctx, subject, last.seq)
	if err != nil {
		return 0, err
	}
	return j.closeAll(ctx, c, last, left)
}

// follow appends a batch of this node behind last, to a chapter that is no longer
// written. Its nonce is its own: the chapter may be one of this very process, which
// others took for dead, and whose writeLoop must find the fence to be of another.
func (j *Journal) follow(ctx context.Context, subject string, last *storedBatch, records []*clusterv1.JournalRecord, state clusterv1.JournalState) (*storedBatch, error) {
	b := last.batch
	next := &clusterv1.JournalBatch{Node: b.GetNode(), Incarnation: b.GetIncarnation(), Number: b.GetNumber() + 1, TimeMs: time.Now().UnixMilli(),
		Opened: b.GetOpened(), Closed: b.GetClosed() + uint64(len(records)), State: state, Writer: j.node, Nonce: nuid.Next(), Records: records}
	if state == clusterv1.JournalState_JOURNAL_STATE_SEALED {
		next.Forgotten = next.Opened - next.Closed
	}
	seq, err := j.append(ctx, subject, last.seq, next)
	if err != nil {
		return nil, err
	}
	return &storedBatch{seq: seq, batch: next}, nil
}

// leftOpen are the open records without a close up to a number, in order.
func (j *Journal) leftOpen(ctx context.Context, subject string, through uint64) ([]*clusterv1.JournalRecord, error) {
	open, seen := make(map[uint64]*clusterv1.JournalRecord), uint64(0)
	err := j.scan(ctx, subject, 1, func(b *storedBatch) error {
		for _, r := range b.batch.GetRecords() {
			if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
				open[r.GetConn()] = r
			} else {
				delete(open, r.GetConn())
			}
		}
		seen = b.seq
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case seen > through:
		return nil, errMoved
	case seen < through:
		return nil, fmt.Errorf("journal: a replica of stream %s lags: try again", j.stream)
	}
	left := slices.Collect(maps.Values(open))
	slices.SortFunc(left, func(a, b *clusterv1.JournalRecord) int { return cmp.Compare(a.GetConn(), b.GetConn()) })
	return left, nil
}

// closeAll closes what is open behind last, and seals the chapter.
func (j *Journal) closeAll(ctx context.Context, c Chapter, last *storedBatch, left []*clusterv1.JournalRecord) (closed int, err error) {
	subject := j.subjectOf(c.Node, c.Incarnation)
	for {
		part := firstBatch(left)
		left = left[len(part):]
		state := clusterv1.JournalState_JOURNAL_STATE_FENCED
		if len(left) == 0 {
			state = clusterv1.JournalState_JOURNAL_STATE_SEALED
		}
		if last, err = j.follow(ctx, subject, last, lostRecords(part), state); err != nil {
			return closed, err
		}
		closed += len(part)
		j.count.nodeLost.Add(uint64(len(part)))
		j.sendEvents(last.batch)
		if len(left) == 0 {
			j.count.sealed.Add(1)
			j.remember(c)
			return closed, nil
		}
	}
}

// firstBatch are those of the records that go into the next batch.
func firstBatch(left []*clusterv1.JournalRecord) []*clusterv1.JournalRecord {
	size := 0
	for i, r := range left {
		if i == sealBatch || size > sealClaims {
			return left[:i]
		}
		size += len(r.GetAppClaims())
	}
	return left
}

// lostRecords close the accounts of connections whose node was lost.
func lostRecords(open []*clusterv1.JournalRecord) []*clusterv1.JournalRecord {
	records := make([]*clusterv1.JournalRecord, len(open))
	now := time.Now().UnixMilli()
	for i, r := range open {
		records[i] = &clusterv1.JournalRecord{Kind: clusterv1.JournalKind_JOURNAL_KIND_CLOSE, Conn: r.GetConn(), Tenant: r.GetTenant(),
			Session: r.GetSession(), User: r.GetUser(), Generation: r.GetGeneration(), TimeMs: now, Cause: uint32(cause.NodeLost), End: uint32(cause.EndNodeLost),
			Network: cmp.Or(r.GetNetwork(), uint64(losses.NetworkOfText(r.GetRemote()))), LivedMs: now - r.GetTimeMs(), AppClaims: r.GetAppClaims()}
	}
	return records
}
