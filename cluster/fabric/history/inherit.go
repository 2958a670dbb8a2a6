package history

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
)

// A name may have stored history and state in a shared stream before it is registered. Its own
// stream then starts as a mirror of its subjects in the shared stream, which keeps their sequence
// numbers and timestamps. No node uses the stream until the leader node has promoted the mirror
// to an ordinary stream.

// metadataShared is the stream metadata key with the timestamp, in Unix nanoseconds, of the
// tenant's newest message in the shared stream. A newer message starts a new epoch, because the
// tenant's stream has missed it.
const metadataShared = "hawser.shared"

const (
	mirrorPoll = 20 * time.Millisecond
	// The leader node looks for late messages in the shared stream at most every lateCheckEvery,
	// and waits at most lateCheckTimeout for the response.
	lateCheckEvery, lateCheckTimeout = 5 * time.Second, 500 * time.Millisecond
)

// inheritance is the leader node's view of the tenant's messages in the shared stream.
type inheritance struct {
	inherits  bool      // false if those messages belong to a removed tenant with the same name
	settled   bool      // the stream has been seen as an ordinary stream
	mirroring bool      // the stream must be or remain a mirror
	newest    int64     // see metadataShared
	lookedAt  time.Time // when newest was read
	first     uint64    // the sequence number at which a new mirror starts
	bytes     int64     // the reservation during mirroring, and the contents afterward
}

// sharedSubjects returns the filter for a tenant's subjects in the shared stream s.
func (s *Stream) sharedSubjects(tenant string) string {
	if s.Class().IsState() {
		stored, _ := s.StateSubjects()
		return stored + tenant + ".>"
	}
	return s.prefix + ".pub." + tenant + ".>"
}

// applyInheritance completes the configuration of a tenant's stream.
func (s *Stream) applyInheritance(have, want jetstream.StreamConfig) jetstream.StreamConfig {
	o := s.own
	recorded, _ := strconv.ParseInt(have.Metadata[metadataShared], 10, 64)
	if o.newest > recorded && !o.mirroring && s.Class().IsHistory() {
		want = withNewEpoch(withMetadata(want, metadataShared, strconv.FormatInt(o.newest, 10)))
	}
	switch {
	case o.mirroring && s.keeper.IsLeader():
		want.Subjects, want.SubjectTransform, want.RePublish = nil, nil, nil
		if have.Mirror == nil {
			from := s.shared.sharedSubjects(o.tenant)
			want.MaxBytes, want.Mirror = o.bytes, &jetstream.StreamSource{Name: s.shared.Name, FilterSubject: from,
				OptStartSeq: o.first, External: &jetstream.ExternalStream{APIPrefix: o.history.mirrorAPI()}}
			if s.Class().IsState() {
				want.Mirror.FilterSubject = ""
				want.Mirror.SubjectTransforms = []jetstream.SubjectTransformConfig{{
					Source:      from,
					Destination: s.intake + o.tenant + ".>",
				}}
			}
		}
	case have.Mirror != nil:
		want.Mirror, want.MaxBytes = nil, min(want.MaxBytes, firstReservation+2*storedMargin*o.bytes)
	}
	return want
}

// mirrorAPI returns the API prefix through which a mirror reaches the shared stream. The stream
// must count as external, because NATS lets any other mirror answer the direct gets for its
// origin (see MirrorDirect in checkStreamCfg in nats-server). The other channels of the shared
// stream would then seem to be empty.
func (h *History) mirrorAPI() string { return "_" + h.cfg.Prefix + ".tenants.api" }

// relayMirrorRequest passes a mirror's request for a consumer on to the JetStream API.
func (h *History) relayMirrorRequest(m *nats.Msg) {
	subject := streams.APIPrefix(h.cfg.JetStreamDomain) + strings.TrimPrefix(m.Subject, h.mirrorAPI()+".")
	// The mirror retries.
	_ = h.Link.Connection.PublishMsg(&nats.Msg{Subject: subject, Reply: m.Reply, Header: m.Header, Data: m.Data})
}

// reconcileInheriting reconciles a tenant's stream on the leader node.
func (s *Stream) reconcileInheriting(ctx context.Context, suspect bool) (*jetstream.StreamInfo, error) {
	o, promoting := s.own, false
	if !o.settled {
		var err error
		if promoting, err = s.awaitMirror(ctx); err != nil {
			return nil, fmt.Errorf("stream %s: copying the tenant's earlier %s: %w",
				s.Name, s.Class().contents(), streams.ExplainError(err))
		}
	} else if s.Class().IsHistory() && s.isLateCheckDue(suspect) {
		brief, cancel := context.WithTimeout(ctx, lateCheckTimeout)
		// A failure of the shared stream must not affect the tenant, and a later check looks again.
		_, _ = s.lookAtShared(brief)
		cancel()
	}
	info, err := s.keeper.Reconcile(ctx, s.now())
	o.settled = o.settled || err == nil
	if err == nil && promoting {
		s.log.Info("copied the earlier "+s.Class().contents()+" of a newly registered tenant to its own stream",
			"tenant", o.tenant, "stream", s.Name, "bytes", info.State.Bytes)
		_ = o.history.purgeSharedState(ctx, s.shared, o.tenant) // after a failure, the records remain until they expire
	}
	return info, err
}

// isLateCheckDue reports whether to look for late writes of the tenant in the shared stream.
func (s *Stream) isLateCheckDue(suspect bool) bool {
	return suspect || s.now().Sub(s.own.lookedAt) >= lateCheckEvery
}

// awaitMirror creates the stream as a mirror if there is something to inherit. It waits until
// the mirror is complete, and reports whether there is a mirror to promote.
func (s *Stream) awaitMirror(ctx context.Context) (bool, error) {
	o, api := s.own, s.keeper.API()
	o.mirroring = false
	for {
		stream, err := api.Stream(ctx, s.Name)
		if err != nil && !isMissing(err) {
			return false, err
		}
		if err == nil && stream.CachedInfo().Config.Mirror == nil {
			return false, nil
		}
		if o.inherits {
			if err := s.shared.awaitFence(ctx, o.tenant); err != nil {
				return false, err
			}
		}
		last, lookErr := s.lookAtShared(ctx)
		switch {
		case lookErr != nil:
			return false, lookErr
		case err == nil:
			if state := stream.CachedInfo().State; state.LastSeq >= last {
				o.bytes = int64(state.Bytes)
				return true, nil
			}
		case last == 0 || !o.inherits || !streams.CanPromoteMirror(api.Conn()):
			return false, nil
		default:
			if err := s.createMirror(ctx); err != nil {
				return false, err
			}
		}
		if !ticks.Sleep(ctx, mirrorPoll) {
			return false, errors.New("the copy is not complete yet")
		}
	}
}

func (s *Stream) createMirror(ctx context.Context) error {
	shared, err := s.keeper.API().Stream(ctx, s.shared.Name)
	if err != nil {
		return err
	}
	o, limit := s.own, s.limit.Load()
	if s.Class().IsState() {
		limit = s.Class().MaxBytes() // a full state stream would refuse the remaining records
		if err := o.history.removeRestored(ctx, s.shared, shared, o.tenant); err != nil {
			return err
		}
	}
	// A replicated mirror must begin with a message. If it begins with a gap, its followers fail with a write error.
	first, err := o.history.getFromLeader(ctx, s.shared.Name, leaderQuery{Seq: 1, NextFor: s.shared.sharedSubjects(o.tenant)})
	if err != nil || first.Seq == 0 {
		return err
	}
	o.first = first.Seq
	o.mirroring, o.bytes = true, min(limit, firstReservation+2*int64(shared.CachedInfo().State.Bytes))
	defer func() { o.mirroring = false }()
	_, err = s.keeper.Reconcile(ctx, s.now())
	return err
}

// lookAtShared returns the sequence number of the tenant's newest message in the shared stream,
// or 0 if there is none.
func (s *Stream) lookAtShared(ctx context.Context) (uint64, error) {
	o := s.own
	o.lookedAt = s.now()
	m, err := o.history.findNewestShared(ctx, s.shared, o.tenant)
	if m.Seq > 0 && !m.isMarker() { // a purge writes its markers to both streams
		o.newest = max(o.newest, m.Time.UnixNano())
	}
	return m.Seq, err
}

// findNewestShared returns a tenant's newest message in a shared stream. See getFromLeader.
func (h *History) findNewestShared(ctx context.Context, shared *Stream, tenant string) (storedMessage, error) {
	return h.getFromLeader(ctx, shared.Name, leaderQuery{LastFor: shared.sharedSubjects(tenant)})
}

// SuspectLateWrite reports that the shared stream has stored a publication of the stream's
// tenant, which happens if a node has not learned of the tenant yet.
func (s *Stream) SuspectLateWrite() {
	if s.own == nil {
		return
	}
	wasSuspect := s.own.suspect.Swap(true)
	if !wasSuspect {
		s.wake()
	}
}

// purgeSharedState deletes a tenant's records from a shared state stream. It does nothing for a
// history stream, which permits no purge.
func (h *History) purgeSharedState(ctx context.Context, shared *Stream, tenant string) error {
	if !shared.Class().IsState() {
		return nil
	}
	_, err := h.purgeState(ctx, shared.Name, shared.sharedSubjects(tenant))
	return err
}
