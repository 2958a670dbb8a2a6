package state

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
)

const (
	// scanOverlap is how much earlier than requested a Scanner starts to read a stream. It allows for
	// the clocks of other servers, and for replicas that are behind.
	scanOverlap = time.Minute
	maxScans    = 16  // streams that a Scanner reads at the same time
	maxPages    = 256 // that one call of Scan reads from a stream
)

// A Change states that the keys of a channel, other than the ephemeral ones, have changed up to a position.
type Change struct {
	Tenant, Channel, Epoch string
	Seq                    uint64
}

// A Selection chooses the channels for a Scanner. It must be safe for concurrent use.
type Selection interface {
	// MayInclude reports whether any selected channel of the tenant can match a rule's pattern. The
	// empty name stands for all tenants that are not registered.
	MayInclude(tenant, pattern string) bool
	Includes(tenant, channel string) bool
}

// A Scanner finds the channels that any node has changed. It reads the streams, so it also finds
// the last writes of a node that has failed. It is not safe for concurrent use.
type Scanner struct {
	store   *Store
	cursors map[*history.Stream]*scanCursor
}

// A scanCursor is the position of a Scanner in one stream.
type scanCursor struct {
	epoch string
	read  uint64 // the last record that has been read, or 0
	// A compaction can remove a record just before it would be read. The base then reveals a change
	// before the cursor, so changes count as known only up to an earlier position, the floor.
	floor, nextFloor uint64
	found            map[string]uint64 // for each subject, the last reported change if it is after the floor
}

// NewScanner returns a Scanner that has read nothing.
func (s *Store) NewScanner() *Scanner { return &Scanner{store: s} }

// Scan returns the changes since the last call. For a stream that it has not read before, it returns
// at least the changes since the given time. If the error is nil, no change from before the call is
// left. Otherwise the result is valid but incomplete. A purge is not reported.
func (sc *Scanner) Scan(ctx context.Context, selection Selection, since time.Time) ([]Change, error) {
	h := sc.store.cfg.History
	all := slices.DeleteFunc(append(h.StateStreams(), h.TenantStreams()...), func(s *history.Stream) bool {
		return !s.Class().IsState() || s.Refusal() != nil || !selection.MayInclude(s.Tenant(), s.Class().Pattern)
	})
	cursors, changes := make(map[*history.Stream]*scanCursor, len(all)), make([][]Change, len(all))
	var scans errgroup.Group
	scans.SetLimit(maxScans)
	for i, stream := range all {
		c := sc.cursors[stream]
		if c == nil {
			c = new(scanCursor)
		}
		cursors[stream] = c
		scans.Go(func() (err error) {
			changes[i], err = sc.scanStream(ctx, stream, c, selection, since)
			return err
		})
	}
	err := scans.Wait()
	sc.cursors = cursors
	return slices.Concat(changes...), err
}

func (sc *Scanner) scanStream(ctx context.Context, stream *history.Stream, c *scanCursor, selection Selection, since time.Time) (changes []Change, err error) {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	epoch, err := stream.WaitForEpoch(ctx, false)
	if err != nil {
		return nil, err
	}
	if epoch != c.epoch {
		*c = scanCursor{epoch: epoch, found: map[string]uint64{}}
	}
	prefix, _ := stream.StateSubjects()
	for range maxPages {
		q := streams.Query{Seq: c.read + 1, NextFor: prefix + ">", Batch: streams.PageMessages, MaxBytes: streams.PageBytes}
		if c.read == 0 {
			q.Seq, q.From = 0, new(since.Add(-scanOverlap))
		}
		page := streams.Read(ctx, sc.store.Link.Connection, sc.store.cfg.History.ReadSubject(stream), q)
		if page.Err != nil {
			return changes, page.Err
		}
		changes = append(changes, c.advance(page.Messages, prefix, selection)...)
		if page.Pending == 0 {
			c.floor, c.nextFloor = c.nextFloor, c.read
			maps.DeleteFunc(c.found, func(_ string, seq uint64) bool { return seq <= c.floor })
			return changes, nil
		}
	}
	return changes, errBehind
}

// advance returns the new changes in a page. It decodes only the last record of each channel.
func (c *scanCursor) advance(page []streams.Message, prefix string, selection Selection) (changes []Change) {
	seen := map[string]bool{}
	for _, m := range slices.Backward(page) {
		if c.read = max(c.read, m.Seq); seen[m.Subject] {
			continue
		}
		seen[m.Subject] = true
		tenant, channel := splitSubject(strings.TrimPrefix(m.Subject, prefix))
		if !selection.Includes(tenant, channel) {
			continue
		}
		// A damaged record is logged when its channel is loaded.
		if r, err := decodeMessage(&m); err == nil && r.lastSharedChange() > max(c.floor, c.found[m.Subject]) {
			c.found[m.Subject] = r.lastSharedChange()
			changes = append(changes, Change{Tenant: tenant, Channel: channel, Epoch: c.epoch, Seq: r.lastSharedChange()})
		}
	}
	return changes
}

// splitSubject parses the subject of a record, without the stream's prefix.
func splitSubject(subject string) (tenant, channel string) {
	tenant, tokens, _ := strings.Cut(subject, ".")
	channel, _ = names.ParseSubject(tokens) // only hawser writes to the stream
	return tenant, channel
}
