package journal

import (
	"context"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// A restore from a backup replaces the stream while the nodes are running. The new stream lacks the
// nodes' current segments, and it may contain other segments with the same names. Each node
// therefore discards its segment and records its connections again in a new one.

// Discard abandons the current segment, because the stream that contained it has been replaced.
// Nothing is written until the next call to Begin.
func (j *Journal) Discard() {
	j.mu.Lock()
	if c := j.current; c != nil {
		c.sealed, c.discarded = true, true
	}
	j.corrections = nil
	j.mu.Unlock()
	j.seals.mu.Lock()
	j.seals.known = nil
	j.seals.mu.Unlock()
	wakeup.Send(j.retryKick)
}

func (j *Journal) isDiscarded(c *segmentState) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return c.discarded
}

// reopenFirst handles a close record at the front of the queue whose segment was discarded. It puts
// an open record before it, so that the connection's end is recorded. The caller must hold mu.
func (j *Journal) reopenFirst() {
	t, r := j.queue[0].ticket, j.queue[0].record
	open := &clusterv1.JournalRecord{
		Kind:       clusterv1.JournalKind_JOURNAL_KIND_OPEN,
		Tenant:     r.GetTenant(),
		Session:    r.GetSession(),
		User:       r.GetUser(),
		Generation: r.GetGeneration(),
		TimeMs:     r.GetTimeMs() - r.GetLivedMs(),
		AppClaims:  r.GetAppClaims(),
		Protocol:   r.GetProtocol(),
		Network:    uint64(t.network),
	}
	t.segment, t.conn = nil, 0
	j.queue[0] = &queuedRecord{ticket: t, record: open, then: j.queue[0]}
	j.opens++
}

// Segments returns the segments with the given subjects.
func (j *Journal) Segments(subjects []string) (all []Segment) {
	for _, subject := range subjects {
		if c, ok := j.parseSegment(subject); ok {
			all = append(all, c)
		}
	}
	return all
}

// LoadAll returns the saved values of all readers by name. It does not create the stream.
func (m *Marks) LoadAll(ctx context.Context) (map[string][]byte, error) {
	listing, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	s, err := m.journal.api.Stream(listing, m.stream)
	if streams.HasCode(err, jetstream.JSErrCodeStreamNotFound) {
		return nil, nil
	}
	var info *jetstream.StreamInfo
	if err == nil {
		info, err = s.Info(listing, jetstream.WithSubjectFilter(m.subject+"*"))
	}
	if err != nil {
		return nil, fmt.Errorf("journal: stream %s: %w", m.stream, streams.ExplainError(err))
	}
	all := make(map[string][]byte)
	for subject := range info.State.Subjects {
		reader := strings.TrimPrefix(subject, m.subject)
		if all[reader], _, err = m.Load(ctx, reader); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Replace saves a reader's value, whatever its current value is. It fails until the leader node has
// created the stream.
func (m *Marks) Replace(ctx context.Context, reader string, text []byte) error {
	m.EnsureStream()
	_, number, err := m.Load(ctx, reader)
	if err == nil {
		_, err = m.Save(ctx, reader, text, number)
	}
	return err
}

// ReplicaCount returns the configured number of replicas, or 0 if it is chosen automatically.
func (j *Journal) ReplicaCount() int { return j.cfg.Replicas }
