package history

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

	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
)

// maxCatchUp is the number of messages that one update reads from a history stream. The next
// update continues from there.
const maxCatchUp = 100_000

// indexBudget returns the maximum size of the index of a stream with the given byte limit. The
// default limit allows about two million channels.
func indexBudget(streamBytes int64) int64 { return min(max(streamBytes/8, 1<<20), 256<<20) }

// An indexUpdate adds a tally to the index of one stream. It reads the messages that the tally
// lacks from the stream.
type indexUpdate struct {
	store  *indexStream
	stream *Stream
	tally  *index.Tally

	info    *jetstream.StreamInfo
	epoch   string
	head    index.Head
	read    int        // number of messages that have been read from the stream
	missing index.Span // encloses the messages that were removed before they could be read; zero if there are none

	unfinished bool // the update has stopped at maxCatchUp
	skipped    bool // the floor of an existing index has been raised
	written    int  // bytes
	evicted    int  // channels
}

func (u *indexUpdate) run(ctx context.Context) (err error) {
	if u.info, err = u.store.history.fetchInfo(ctx, u.stream.Name); err != nil {
		return err
	}
	if streams.IsRestoring(u.info.Config) || u.info.Config.Mirror != nil {
		return fmt.Errorf("stream %s is being copied", u.stream.Name)
	}
	u.epoch = Epoch(u.info)
	if u.tally.IsOutdated(u.epoch, streams.Created(u.info)) {
		u.tally = index.NewTally(u.stream.Class().HistoryMessages)
	}
	revision, err := u.openHead(ctx)
	if err != nil {
		return err
	}
	before := u.head
	if u.head.Through > u.info.State.LastSeq { // the stream has lost its latest messages
		u.head.Through, u.head.Time = u.info.State.LastSeq, time.Time{}
	}
	if err := u.advance(ctx); err != nil {
		return err
	}
	if err := u.explainMissing(ctx); err != nil {
		return err
	}
	if err := u.writeBuckets(ctx); err != nil || u.head == before {
		return err
	}
	u.skipped = before.Through > 0 && u.head.Floor > before.Floor
	_, err = u.store.replaceHead(ctx, u.epoch, u.head, revision)
	return err
}

// openHead loads the head and returns its revision. A new head is stored before any bucket, so that
// the update fails if the index is deleted in the meantime.
func (u *indexUpdate) openHead(ctx context.Context) (revision uint64, err error) {
	if err := u.store.reserve(ctx, 2*storageOverhead); err != nil {
		return 0, err
	}
	if u.head, revision, err = u.store.loadHead(ctx, u.epoch); err != nil || revision > 0 {
		return revision, err
	}
	u.head = index.Head{Stream: u.stream.Name, Linked: 1}
	return u.store.replaceHead(ctx, u.epoch, u.head, 0)
}

// advance moves the head to the last live message, or to the end of the stream if there is none.
func (u *indexUpdate) advance(ctx context.Context) error {
	if len(u.tally.Runs) == 0 {
		return u.readThrough(ctx, u.info.State.LastSeq)
	}
	for _, run := range u.tally.Runs {
		if err := u.readThrough(ctx, run.First-1); err != nil || u.unfinished {
			return err
		}
		if run.Last > u.head.Through {
			u.head.Through, u.head.Time = run.Last, run.Time
		}
	}
	return nil
}

// minIndexPage is the size of the first read of an update, in bytes.
const minIndexPage = 32 << 10

// nextIndexPage returns the size of the read that follows one of the given size and duration. A page that a slow link
// cannot carry in time would be requested forever, and would keep that link congested.
func nextIndexPage(size int, took time.Duration) int {
	if took < streams.ReadTimeout/16 {
		return min(2*size, streams.PageBytes)
	}
	return max(size/2, minIndexPage)
}

// readThrough adds the stream's messages from the head up to the sequence number end.
func (u *indexUpdate) readThrough(ctx context.Context, end uint64) error {
	subject := u.store.history.ReadSubject(u.stream)
	var took time.Duration
	for size := minIndexPage; u.head.Through < end; size = nextIndexPage(size, took) {
		u.unfinished = u.read >= maxCatchUp
		if u.unfinished {
			return nil
		}
		query := streams.Query{
			Seq:      u.head.Through + 1,
			Batch:    int(min(end-u.head.Through, sweepPage)),
			MaxBytes: size,
		}
		if !ticks.Sleep(ctx, took) { // the stream's writes wait for each read
			return ctx.Err()
		}
		began := time.Now()
		reading, cancel := context.WithTimeout(ctx, streams.ReadTimeout)
		page := streams.Read(reading, u.store.history.Link.Connection, subject, query)
		cancel()
		took = time.Since(began)
		switch {
		case page.Err != nil:
			return page.Err
		case len(page.Messages) == 0 && u.info.State.FirstSeq <= end:
			return status.ErrReadBroken // the replica is lagging
		case len(page.Messages) == 0:
			u.skipThrough(end)
		}
		for _, m := range page.Messages {
			u.skipThrough(min(m.Seq-1, end))
			if m.Seq > end {
				break
			}
			u.tally.Add(index.KeyOf(m.Subject), m.Seq)
			u.head.Through, u.head.Time = m.Seq, storedAt(m.Time)
			u.read++
		}
	}
	return nil
}

// skipThrough moves the head past messages that the stream no longer has. If they are old enough
// to have expired, they may belong to any channel, and the floor rises above them.
func (u *indexUpdate) skipThrough(seq uint64) {
	if seq <= u.head.Through {
		return
	}
	if mayHaveExpired(u.head.Time, u.info.Config.MaxAge, u.stream.now()) {
		u.head.Floor = max(u.head.Floor, seq)
	}
	if u.missing.First == 0 {
		u.missing.First = u.head.Through + 1
	}
	u.missing.Last, u.head.Through = seq, seq
}

// explainMissing raises the floor above the missing messages that the byte limit may have removed.
// That limit removes the oldest messages first. Any other missing message was removed by the limit
// of its own channel. Its successor has then been stored already, so the head stops vouching for the
// predecessors of all messages up to the end of the stream.
func (u *indexUpdate) explainMissing(ctx context.Context) error {
	if u.missing.Last <= u.head.Floor && u.read == 0 && u.head.Linked > 0 {
		return nil
	}
	info, err := u.store.history.fetchInfo(ctx, u.stream.Name)
	if err != nil {
		return err
	}
	if Epoch(info) != u.epoch {
		return errors.New("the stream was replaced while it was being read")
	}
	if u.missing.First > 0 && info.State.FirstSeq > u.missing.First {
		u.head.Floor = max(u.head.Floor, min(u.missing.Last, info.State.FirstSeq-1))
	}
	if u.missing.Last > u.head.Floor || u.head.Linked == 0 {
		u.head.Linked = max(u.head.Linked, info.State.LastSeq+1)
	}
	return nil
}

// writeBuckets adds the tally to the buckets.
func (u *indexUpdate) writeBuckets(ctx context.Context) error {
	limits := index.Limits{
		Bytes: int(min(indexBudget(u.stream.MaxBytes())/index.Buckets,
			u.store.history.Link.Connection.MaxPayload()/2)),
		Oldest:   u.info.State.FirstSeq,
		Retained: int(u.info.Config.MaxMsgsPerSubject),
	}
	added := u.tally.ByBucket()
	for numbers := range slices.Chunk(slices.Sorted(maps.Keys(added)), indexBatch) {
		if err := u.writeBatch(ctx, numbers, added, limits); err != nil {
			return err
		}
	}
	return nil
}

func (u *indexUpdate) writeBatch(
	ctx context.Context,
	numbers []int,
	added map[int]map[index.Key]index.Spans,
	limits index.Limits,
) error {
	subjects := make([]string, len(numbers))
	for i, n := range numbers {
		subjects[i] = u.store.bucket(u.epoch, n)
	}
	stored, err := u.store.load(ctx, subjects...)
	if err != nil {
		return err
	}
	merged, bytes := make([]index.Bucket, len(numbers)), 0
	for i, subject := range subjects {
		var evicted int
		merged[i], evicted = index.Bucket(stored[subject].Data).Merge(added[numbers[i]], limits)
		bytes, u.evicted = bytes+len(merged[i])+bucketOverhead, u.evicted+evicted
	}
	if err := u.store.reserve(ctx, int64(bytes)); err != nil {
		return err
	}
	u.written += bytes
	var writes sync.WaitGroup
	errs := make([]error, len(numbers))
	for i, subject := range subjects {
		writes.Go(func() { _, errs[i] = u.store.replace(ctx, subject, merged[i], stored[subject].Seq) })
	}
	writes.Wait()
	return cmp.Or(errs...)
}
