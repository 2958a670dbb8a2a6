package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/streams"
)

const (
	// firstIndexReservation is the initial byte limit of the index stream. The limit grows ahead of
	// the contents, which indexBudget bounds.
	firstIndexReservation = 4 << 20
	// indexBatch is the number of buckets that are read or written at once.
	indexBatch = 64
	// bucketOverhead covers the subject, the header and the framing of a stored bucket.
	bucketOverhead = 256
)

// indexNames holds the NATS names that the index uses.
type indexNames struct {
	stream string
	// root starts all subjects of the stream. Backups omit the subjects below "mark", in every
	// release. They do not need the index, because a restored stream has a new epoch.
	root    string
	request string // the subject on which the leader node is asked to update the index of a stream
	digest  string // the subject on which the leader node is asked for a page of a digest
}

func newIndexNames(cfg Config) indexNames {
	stream := streams.Prefix(cfg.Prefix) + streams.IndexToken
	return indexNames{
		stream:  stream,
		root:    "_" + cfg.Prefix + ".mark.index.",
		request: "_" + cfg.Prefix + ".index.update",
		digest:  "_" + cfg.Prefix + ".index.digest",
	}
}

// head returns the subject of an epoch's head. An epoch also identifies its stream.
func (n indexNames) head(epoch string) string { return n.root + "head." + epoch + ".0" }

func (n indexNames) bucket(epoch string, number int) string {
	return n.root + "bucket." + epoch + "." + strconv.Itoa(number)
}

// lastOf returns the query for the current value of each subject. A replica reads them atomically.
func lastOf(subjects ...string) streams.Query {
	return streams.Query{MultiLast: subjects, Batch: len(subjects)}
}

// bySubject returns the messages of a response to lastOf.
func bySubject(a streams.Response) (map[string]streams.Message, error) {
	if a.Err != nil {
		return nil, a.Err
	}
	if a.Pending > 0 {
		return nil, errors.New("NATS returned only a part of the requested buckets")
	}
	found := make(map[string]streams.Message, len(a.Messages))
	for _, m := range a.Messages {
		found[m.Subject] = m
	}
	return found, nil
}

// An indexStream is the leader node's view of the stream that stores the indexes of all history
// streams. The stream is created when it is first written. The methods are safe for concurrent use.
type indexStream struct {
	// Immutable after newIndexStream.
	indexNames
	history *History

	// checking holds a value during a check, and guards the following fields. It is never closed. It
	// is not a mutex because a check waits for NATS, and waiting for a mutex stops the simulator's clock.
	checking chan struct{}
	keeper   streams.Keeper
	wanted   int64 // the reservation that the next check requests
	room     int64 // bytes that may be written before the next check

	mu        sync.Mutex
	state     StreamState // has no name while the stream is unknown to this node
	checkedAt time.Time
	recheckAt time.Time // when a review must confirm that replicas are behind; zero if none is needed
}

func newIndexStream(h *History) *indexStream {
	x := &indexStream{indexNames: newIndexNames(h.cfg), history: h, checking: make(chan struct{}, 1)}
	x.keeper = streams.Keeper{
		Name:        x.stream,
		Description: "hawser: the sequence numbers that each channel with history has had",
		API:         func() jetstream.JetStream { return h.api },
		IsLeader:    h.cfg.IsLeader,
		Replicas:    h.node.Replicas(h.Link),
		Want:        x.desiredConfig,
		Log:         h.node.Log,
		Inquiry:     h.newInquiry(),
	}
	return x
}

// desiredConfig never lets NATS remove the current value of a subject, because a missing bucket
// counts as empty.
func (x *indexStream) desiredConfig(have jetstream.StreamConfig) jetstream.StreamConfig {
	want := have
	want.Subjects = []string{x.root + ">"}
	want.Retention, want.Discard = jetstream.LimitsPolicy, jetstream.DiscardNew
	want.MaxMsgs, want.MaxMsgsPerSubject, want.MaxAge = -1, 1, 0
	want.MaxBytes = max(have.MaxBytes, firstIndexReservation, x.wanted)
	want.Duplicates = streams.DuplicateWindow
	want.AllowDirect, want.DenyDelete = true, true
	return want
}

func (x *indexStream) beginCheck() { x.checking <- struct{}{} }

func (x *indexStream) endCheck() { <-x.checking }

// reserve makes sure that the stream exists and can store n more bytes.
func (x *indexStream) reserve(ctx context.Context, n int64) error {
	x.beginCheck()
	defer x.endCheck()
	if x.room <= n {
		info, err := x.check(ctx, false)
		if err == nil && x.room <= n {
			x.wanted = (int64(info.State.Bytes) + n) * 3 / 2
			_, err = x.check(ctx, false)
			x.wanted = 0
		}
		if err != nil {
			return err
		}
	}
	x.room -= n
	return nil
}

// check creates or updates the stream. The caller must have called beginCheck.
func (x *indexStream) check(ctx context.Context, isReview bool) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	x.room = 0
	info, err := x.keeper.Reconcile(ctx, time.Now())
	x.mu.Lock()
	defer x.mu.Unlock()
	if err != nil {
		if x.wanted == 0 { // a stream that cannot grow is still usable
			x.state.Err = err
		}
		return nil, err
	}
	x.room = info.Config.MaxBytes - int64(info.State.Bytes)
	now := time.Now()
	replicas := x.keeper.ReplicaSetAt(info, now)
	if !isReview && replicas.Missing() > 0 {
		// Replicas are briefly behind in a stream that a writer has just created or changed.
		x.state.Err, x.recheckAt = nil, now.Add(indexTick)
		return info, nil
	}
	x.state, x.checkedAt = StreamState{Stream: x.stream, Bytes: info.State.Bytes, Replicas: replicas}, now
	return info, nil
}

// takeRecheck reports, only once, that a review is due because a writer has found replicas that were behind.
func (x *indexStream) takeRecheck(now time.Time) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.recheckAt.IsZero() || now.Before(x.recheckAt) {
		return false
	}
	x.recheckAt = time.Time{}
	return true
}

// invalidate makes the next call to reserve check the stream, which may have been deleted.
func (x *indexStream) invalidate() {
	x.beginCheck()
	defer x.endCheck()
	x.room = 0
	x.keeper.Inquiry.Reset()
}

// forget discards the result of the last check.
func (x *indexStream) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.state = StreamState{}
}

// report returns the result of the last check and the age of that result.
func (x *indexStream) report() (StreamState, time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.state, time.Since(x.checkedAt)
}

// load returns the current values of the subjects. They may come from a replica that lags.
func (x *indexStream) load(ctx context.Context, subjects ...string) (map[string]streams.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.ReadTimeout)
	defer cancel()
	subject := x.keeper.Inquiry.ReadSubject(x.history.Reader.prefix, x.stream)
	return bySubject(streams.Read(ctx, x.history.Link.Connection, subject, lastOf(subjects...)))
}

// loadHead returns an epoch's head and its revision, which is 0 if there is no head.
func (x *indexStream) loadHead(ctx context.Context, epoch string) (head index.Head, revision uint64, err error) {
	found, err := x.load(ctx, x.head(epoch))
	m, exists := found[x.head(epoch)]
	if exists {
		err = json.Unmarshal(m.Data, &head)
	}
	return head, m.Seq, err
}

// replace stores a value unless the subject has changed since the given revision. A replica that
// lags or a second leader therefore cannot cause an update to be lost.
func (x *indexStream) replace(ctx context.Context, subject string, value []byte, revision uint64) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	ack, err := x.history.api.PublishMsg(ctx, &nats.Msg{Subject: subject, Data: value},
		jetstream.WithExpectLastSequencePerSubject(revision), jetstream.WithRetryAttempts(0))
	if err != nil {
		return 0, fmt.Errorf("stream %s: %w", x.stream, streams.ExplainError(err))
	}
	return ack.Sequence, nil
}

func (x *indexStream) replaceHead(ctx context.Context, epoch string, head index.Head, revision uint64) (uint64, error) {
	value, err := json.Marshal(head)
	if err != nil {
		return 0, err
	}
	return x.replace(ctx, x.head(epoch), value, revision)
}

// review maintains the stream if it exists, and deletes the indexes of epochs that have ended. It
// returns the time until the next review.
func (x *indexStream) review(ctx context.Context) time.Duration {
	asking, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	stream, err := x.history.api.Stream(asking, x.stream)
	if isMissing(err) {
		x.forget()
		return streams.CheckEvery
	}
	if err != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.state.Err = fmt.Errorf("stream %s is not responding: %w", x.stream, streams.ExplainError(err))
		return streams.Backoff.Max
	}
	x.beginCheck()
	_, err = x.check(ctx, true)
	x.endCheck()
	if err == nil {
		err = x.deleteEnded(asking, stream)
	}
	if err != nil {
		x.history.node.Log.Debug("the history index will be reviewed again", "err", err)
		return streams.Backoff.Max
	}
	state, _ := x.report()
	return state.Replicas.NextCheck()
}

// deleteEnded deletes the index of each stream that has been deleted or has a new epoch.
func (x *indexStream) deleteEnded(ctx context.Context, stream jetstream.Stream) error {
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(x.head("*")))
	if err != nil {
		return err
	}
	current := map[string]bool{}
	for _, s := range x.history.allWithTenants() {
		epoch, _ := s.Current()
		current[epoch] = true
	}
	var errs []error
	for subject := range info.State.Subjects {
		if epoch := strings.Split(strings.TrimPrefix(subject, x.root), ".")[1]; !current[epoch] {
			errs = append(errs, x.deleteIfEnded(ctx, stream, epoch))
		}
	}
	return errors.Join(errs...)
}

// deleteIfEnded asks NATS for the stream's epoch, because this node may not use the stream.
func (x *indexStream) deleteIfEnded(ctx context.Context, stream jetstream.Stream, epoch string) error {
	head, revision, err := x.loadHead(ctx, epoch)
	if err != nil || revision == 0 {
		return err
	}
	info, err := x.history.fetchInfo(ctx, head.Stream)
	isRecreated := err == nil && Epoch(info) != epoch
	if isMissing(err) || isRecreated {
		return stream.Purge(ctx, jetstream.WithPurgeSubject(x.root+"*."+epoch+".*"))
	}
	return err
}

// fetchInfo returns the state of a stream according to its leader.
func (h *History) fetchInfo(ctx context.Context, name string) (*jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	stream, err := h.api.Stream(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", name, streams.ExplainError(err))
	}
	if !streams.IsFromLeader(stream.CachedInfo().Cluster) {
		return nil, fmt.Errorf("stream %s %w", name, streams.ErrLeaderless)
	}
	return stream.CachedInfo(), nil
}
