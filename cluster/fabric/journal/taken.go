package journal

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

// The journal can outlive a node's incarnation counter. The counter restarts at 1 in two
// cases: the node's disk is empty, or the node has joined a new cluster on the same NATS
// servers. The node then finds that a segment with its incarnation number already exists.

// IsTaken reports whether the segment for the given incarnation belongs to an earlier
// process. The journal detects this when the segment rejects the first batch from this
// process. In that case, the journal has not recorded any of this process's connections as
// closed, and all records stay queued until the next call to Begin.
func (j *Journal) IsTaken(incarnation uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	c := j.current
	return c != nil && c.incarnation == incarnation && c.sealed && c.number == 0 // writeLoop does not modify a sealed segment
}

// LastIncarnation returns the highest incarnation among this node's segments, or 0 if the
// node has no segments.
func (j *Journal) LastIncarnation(ctx context.Context) (last uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	s, err := j.api.Stream(ctx, j.stream)
	if err != nil {
		return 0, fmt.Errorf("journal: stream %s: %w", j.stream, streams.ExplainError(err))
	}
	info, err := s.Info(ctx, jetstream.WithSubjectFilter(j.subject+j.node+".*"))
	if err != nil {
		return 0, fmt.Errorf("journal: stream %s: %w", j.stream, streams.ExplainError(err))
	}
	for subject := range info.State.Subjects {
		if c, ok := j.parseSegment(subject); ok {
			last = max(last, c.Incarnation)
		}
	}
	return last, nil
}
