package snapshots

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

var verifyBackoff = backoff.Policy{First: streams.Backoff.First, Max: briefTimeout}

// verifyRecords reads a state stream through its embedded leader, because a snapshot omits an unreadable message without
// an error (see streamSnapshotV2 in nats-server). Such a message makes the leader hand over to an intact replica, or end the epoch.
// Other leaders verify nothing, so only the count of the copied messages can reveal their damage.
func (s *Store) verifyRecords(ctx context.Context, info *jetstream.StreamInfo) error {
	name, canVerify := info.Config.Name, false
	for w := range streams.AskReplicas(ctx, s.connection, s.prefix, info, streams.ReplicaQuery{Stream: name}) {
		if w.IsLeader {
			canVerify = w.Report.HasLeaderReads
			break
		}
	}
	for next := uint64(1); canVerify && next <= info.State.LastSeq; {
		page, err := s.readVerified(ctx, name, next)
		if err != nil || len(page) == 0 {
			return err
		}
		next = page[len(page)-1].Seq + 1
	}
	return nil
}

// readVerified reads one page from a stream's leader. It retries for long enough to outlast an election or a repair.
func (s *Store) readVerified(ctx context.Context, name string, from uint64) ([]streams.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	query := streams.Query{Seq: from, Batch: streams.PageMessages, MaxBytes: streams.PageBytes}
	for try := 0; ; try++ {
		reading, stop := context.WithTimeout(ctx, briefTimeout)
		page := streams.Read(reading, s.connection, streams.LeaderReadSubject(s.prefix, name), query)
		stop()
		if page.Err == nil {
			return page.Messages, nil
		}
		if !ticks.Sleep(ctx, verifyBackoff.Delay(try)) {
			return nil, fmt.Errorf("the stream's leader cannot verify its messages: %w", page.Err)
		}
	}
}
