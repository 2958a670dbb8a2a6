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

// Segment identifies the part of the journal that belongs to one incarnation of a node.
type Segment struct {
	Node        string
	Incarnation uint64
}

// Limits for a batch that closes a failed node's connections. sealBatch is the maximum
// number of records, which corresponds to about 80 KB. sealClaims is the approximate limit
// on the additional bytes used by token claims.
const (
	sealBatch  = 1000
	sealClaims = 256 << 10
)

// sealTries is the maximum number of attempts to seal a journal segment while other nodes
// are writing to it. Until the segment is locked, its owner can keep writing, and a
// busy owner wins most races.
const sealTries = 200

// sealCache remembers which journal segments are sealed. A sealed segment stays sealed, so
// the entries never become stale.
type sealCache struct {
	mu    sync.Mutex
	known map[Segment]bool // contains only segments that are still in the stream; guarded by mu
}

// Unsealed returns the segments that are not known to be sealed, in sorted order. It
// requests the list of segments from the stream's leader.
func (j *Journal) Unsealed(ctx context.Context) ([]Segment, error) {
	// If the connection breaks, the request never receives a response. Without a timeout,
	// the call would block until ctx is done.
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	s, err := j.api.Stream(ctx, j.stream)
	if err != nil {
		return nil, fmt.Errorf("journal: stream %s: %w", j.stream, streams.ExplainError(err))
	}
	info, err := s.Info(ctx, jetstream.WithSubjectFilter(j.subject+">"))
	if err != nil {
		return nil, fmt.Errorf("journal: stream %s: %w", j.stream, streams.ExplainError(err))
	}
	if !streams.IsFromLeader(info.Cluster) {
		return nil, fmt.Errorf("journal: stream %s has no leader", j.stream)
	}
	var open []Segment
	there := make(map[Segment]bool)
	j.seals.mu.Lock()
	defer j.seals.mu.Unlock()
	for subject := range info.State.Subjects {
		c, ok := j.parseSegment(subject)
		switch {
		case !ok:
		case j.seals.known[c]:
			there[c] = true
		default:
			open = append(open, c)
		}
	}
	j.seals.known = there
	slices.SortFunc(open, func(a, b Segment) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Incarnation, b.Incarnation))
	})
	return open, nil
}

func (j *Journal) markSealed(c Segment) {
	j.seals.mu.Lock()
	defer j.seals.mu.Unlock()
	if j.seals.known == nil {
		j.seals.known = make(map[Segment]bool)
	}
	j.seals.known[c] = true
}

// Seal closes the journal segment of a dead node. It records each open connection as closed
// with the cause node_lost and returns the number of those connections. It first fences
// (locks) the segment, so that the node cannot write to the segment even if the node is
// still alive. Each connection is closed only once, even if several nodes seal a segment
// concurrently.
//
// Seal blocks until it finishes, ctx is done, or there have been too many conflicts with
// other writers. Partial progress is preserved, so the next call continues where this call
// stopped.
func (j *Journal) Seal(ctx context.Context, c Segment) (closed int, err error) {
	for range sealTries {
		n, err := j.sealOnce(ctx, c)
		closed += n
		if !errors.Is(err, errConflict) {
			return closed, err
		}
	}
	return closed, fmt.Errorf("journal: cannot seal segment %s/%d: too many conflicting writes", c.Node, c.Incarnation)
}

// sealOnce makes one attempt to seal a segment. It first writes a fence batch, which
// quickly locks out the segment's owner, and then writes the close records. It returns
// errConflict if another node writes to the segment in the meantime.
func (j *Journal) sealOnce(ctx context.Context, c Segment) (closed int, err error) {
	subject := j.subjectOf(c.Node, c.Incarnation)
	last, err := j.lastBatch(ctx, subject)
	switch {
	case err != nil:
		return 0, err
	case last == nil: // the segment is empty or has expired
		return 0, nil
	case last.batch.GetState() == clusterv1.JournalState_JOURNAL_STATE_SEALED:
		j.markSealed(c)
		return 0, nil
	case last.batch.GetState() == clusterv1.JournalState_JOURNAL_STATE_OPEN:
		if last, err = j.appendAsSealer(ctx, subject, last, nil, clusterv1.JournalState_JOURNAL_STATE_FENCED); err != nil {
			return 0, err
		}
	}
	left, err := j.findOpenRecords(ctx, subject, last.seq)
	if err != nil {
		return 0, err
	}
	return j.closeAll(ctx, c, last, left)
}

// appendAsSealer appends a batch to a segment that is being sealed, directly after the
// batch given by last. It uses a new nonce, because this process may be sealing its own
// segment after other nodes presumed it dead. In that case, writeLoop must recognize the
// batch as a fence batch rather than as one of its own batches.
func (j *Journal) appendAsSealer(ctx context.Context, subject string, last *storedBatch, records []*clusterv1.JournalRecord, state clusterv1.JournalState) (*storedBatch, error) {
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

// findOpenRecords reads a segment up to the given sequence number. It returns the records
// of the connections that were opened but not closed, ordered by connection number.
func (j *Journal) findOpenRecords(ctx context.Context, subject string, through uint64) ([]*clusterv1.JournalRecord, error) {
	open, seen := make(map[uint64]*clusterv1.JournalRecord), uint64(0)
	err := j.scan(ctx, subject, 1, func(b *storedBatch) error {
		for _, r := range b.batch.GetRecords() {
			if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
				open[r.GetConn()] = r
			} else {
				delete(open, r.GetConn())
			}
		}
		applySignIns(open, b.batch)
		seen = b.seq
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case seen > through:
		return nil, errConflict
	case seen < through:
		return nil, j.lagError()
	}
	left := slices.Collect(maps.Values(open))
	slices.SortFunc(left, func(a, b *clusterv1.JournalRecord) int { return cmp.Compare(a.GetConn(), b.GetConn()) })
	return left, nil
}

func (j *Journal) lagError() error {
	return fmt.Errorf("journal: a replica of stream %s is lagging; try again", j.stream)
}

// closeAll appends a close record for each of the given connections and then seals the
// segment. The records must directly follow the batch given by last.
func (j *Journal) closeAll(ctx context.Context, c Segment, last *storedBatch, left []*clusterv1.JournalRecord) (closed int, err error) {
	subject := j.subjectOf(c.Node, c.Incarnation)
	for {
		part := firstBatch(left)
		left = left[len(part):]
		state := clusterv1.JournalState_JOURNAL_STATE_FENCED
		if len(left) == 0 {
			state = clusterv1.JournalState_JOURNAL_STATE_SEALED
		}
		if last, err = j.appendAsSealer(ctx, subject, last, lostRecords(part), state); err != nil {
			return closed, err
		}
		closed += len(part)
		j.count.nodeLost.Add(uint64(len(part)))
		j.sendEvents(last.batch)
		if len(left) == 0 {
			j.count.sealed.Add(1)
			j.markSealed(c)
			return closed, nil
		}
	}
}

// firstBatch returns the longest prefix of the given records that fits in one batch.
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

// lostRecords returns a close record with the cause node_lost for each of the given
// connections.
func lostRecords(open []*clusterv1.JournalRecord) []*clusterv1.JournalRecord {
	records := make([]*clusterv1.JournalRecord, len(open))
	now := time.Now().UnixMilli()
	for i, r := range open {
		records[i] = &clusterv1.JournalRecord{Kind: clusterv1.JournalKind_JOURNAL_KIND_CLOSE, Conn: r.GetConn(), Tenant: r.GetTenant(),
			Session: r.GetSession(), User: r.GetUser(), Generation: r.GetGeneration(), TimeMs: now, Cause: uint32(cause.NodeLost), End: uint32(cause.EndNodeLost),
			Network: cmp.Or(r.GetNetwork(), uint64(losses.NetworkOfText(r.GetRemote()))), LivedMs: now - r.GetTimeMs(), AppClaims: r.GetAppClaims(), Protocol: r.GetProtocol()}
	}
	return records
}
