package journal

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	clusterv1 "hawser/proto/cluster/v1"
)

// Extent is the range of batches in the journal stream.
type Extent struct {
	// Stream identifies this instance of the stream. It changes if the stream is recreated.
	Stream string
	// First and Last are the sequence numbers of the oldest and newest batches. First is
	// greater than Last if the stream is empty.
	First, Last uint64
	// Restored is the sequence number of the last batch that came from a backup, or 0.
	Restored uint64
}

// Extent requests the current range of batches from the stream's leader.
func (j *Journal) Extent(ctx context.Context) (Extent, error) {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	s, err := j.api.Stream(ctx, j.stream)
	if err != nil {
		return Extent{}, fmt.Errorf("journal: stream %s: %w", j.stream, streams.ExplainError(err))
	}
	info := s.CachedInfo()
	if !streams.IsFromLeader(info.Cluster) {
		return Extent{}, fmt.Errorf("journal: stream %s has no leader", j.stream)
	}
	if streams.IsRestoring(info.Config) {
		return Extent{}, fmt.Errorf("journal: stream %s %w", j.stream, streams.ErrRestoring)
	}
	restored, _ := strconv.ParseUint(info.Config.Metadata[streams.MetadataRestoredThrough], 10, 64) // 0 if the key is absent
	return Extent{Stream: createdText(info), First: info.State.FirstSeq, Last: info.State.LastSeq, Restored: restored}, nil
}

func createdText(info *jetstream.StreamInfo) string {
	return streams.Created(info).UTC().Format("2006-01-02T15:04:05.000000000Z")
}

// Follow calls fn for every batch from every node in stream order, starting at the given
// sequence number. It returns when it reaches the end of the stream or when fn returns an
// error. Follow may miss the newest batches, but a later call will read them.
func (j *Journal) Follow(ctx context.Context, from uint64, fn func(seq uint64, b *clusterv1.JournalBatch) error) error {
	q := streams.Query{Seq: max(from, 1)}
	return j.scanUntilClosed(ctx, q, func(b *storedBatch) error { return fn(b.seq, b.batch) })
}
