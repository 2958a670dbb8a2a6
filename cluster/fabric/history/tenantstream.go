package history

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/tenants"
)

// Stream metadata keys for tenants.
const (
	// metadataTenants marks a shared stream that has become indirect because a tenant was
	// registered. It is never removed, so a node that does not know the tenants cannot undo the
	// change.
	metadataTenants = "hawser.tenants"
	// metadataTenant and metadataTenantCreated identify the owner of a tenant's stream.
	metadataTenant        = "hawser.tenant"
	metadataTenantCreated = "hawser.tenant.created"
)

// NATS reserves a stream's byte limit in full. A tenant's stream therefore starts small, and its
// reservation grows ahead of its contents until it reaches the tenant's limit.
const (
	firstReservation = 1 << 20
	// A node writes only while the checked size fits into 1/storedMargin of the reservation and
	// its own later writes fit into 1/writeMargin. Eight nodes can then write at once without
	// filling the reservation.
	storedMargin, writeMargin = 2, 16
	// growthPause is how long a stream treats its reservation as its limit after the reservation
	// could not be raised.
	growthPause = 10 * time.Second
	// switchCheck is the interval between checks while a shared stream waits to become indirect.
	switchCheck = 50 * time.Millisecond
)

// ownership holds what only the stream of a registered tenant needs.
type ownership struct {
	// Immutable once the stream is in tenantStreams.open.
	history *History
	tenant  string
	created int64 // tenants.Tenant.Created
	id      string

	suspect atomic.Bool // the shared stream may have stored a publication of the tenant

	inheritance // owned by streamLoop

	// Guarded by Stream.mu.
	reserved int64     // the stream's byte limit in NATS, as of the last successful check
	wanted   int64     // the reservation that waiting writes need
	stuckAt  time.Time // when the reservation last could not be raised; zero if it has been raised since
}

func tenantRoot(prefix string) string { return "_" + prefix + ".tenant." }

func newTenantStream(h *History, shared *Stream, t *tenants.Tenant) *Stream {
	class, id := shared.Class(), tenantStreamID(*shared.Class(), t.Name, t.Created)
	s := newNamedStream(shared.rule, class.TenantStreamName(shared.prefix, t), shared.prefix, shared.log)
	s.shared, s.intake = shared, tenantRoot(s.prefix)+t.Name+"."+id+"."
	s.own = &ownership{
		history:     h,
		tenant:      t.Name,
		created:     t.Created,
		id:          id,
		inheritance: inheritance{inherits: !t.Successor},
	}
	s.limit.Store(limitOf(class, t))
	s.keeper.Description += " of tenant " + t.Name
	s.keeper.Want = s.applyTenant
	return s
}

// applyTenant is like Class.applyTo, but for a tenant's stream of either kind.
func (s *Stream) applyTenant(have jetstream.StreamConfig) jetstream.StreamConfig {
	var want jetstream.StreamConfig
	limit := s.limit.Load()
	if s.Class().IsState() {
		want = s.applyState(have)
		limit = want.MaxBytes
	} else {
		want = s.applyExcluded(s.Class().applyTo(have, s.prefix, s.intake))
	}
	want.MaxBytes = min(limit, firstReservation)
	if have.MaxBytes > 0 {
		want.MaxBytes = min(limit, have.MaxBytes)
	}
	want = withMetadata(withRaise(have, want, s.keeper.Found), metadataTenant, s.own.tenant)
	want = withMetadata(want, metadataTenantCreated, strconv.FormatInt(s.own.created, 10))
	return s.applyInheritance(have, want)
}

// applyShared returns the configuration of a shared history stream.
func (s *Stream) applyShared(have jetstream.StreamConfig) jetstream.StreamConfig {
	separate := have.Metadata[metadataTenants] != "" || s.mustSeparate()
	intake := ""
	if separate {
		intake = s.separatedIntake()
	} else if s.wantsIndirect(have) {
		intake = s.intake
	}
	want := withRaise(have, withSizeLimit(have, s.applyExcluded(s.Class().applyTo(have, s.prefix, intake))), s.keeper.Found)
	if separate {
		want = withMetadata(want, metadataTenants, "1")
		// A replica that is behind still has messages for the earlier intake.
		want.SubjectTransform.Source = indirectRoot(s.prefix) + "*.>"
	} else if intake != "" && s.isDirectIn(have) && s.keepsDirectSubject() {
		want.Subjects = append(want.Subjects, s.directSubject())
	}
	return want
}

// mustSeparate reports whether this node must separate a shared stream from the streams of the tenants.
func (s *Stream) mustSeparate() bool { return s.hasTenants() && s.keeper.IsLeader() }

func (s *Stream) keepsDirectSubject() bool { return s.rule.Load().keepsDirect || !s.keeper.IsLeader() }

// withMetadata returns a copy of c with one metadata entry set.
func withMetadata(c jetstream.StreamConfig, key, value string) jetstream.StreamConfig {
	metadata := make(map[string]string, len(c.Metadata)+1)
	maps.Copy(metadata, c.Metadata)
	metadata[key] = value
	c.Metadata = metadata
	return c
}

// isSwitching reports whether s is a shared history stream that must get metadataTenants, but
// did not have it at the last check.
func (s *Stream) isSwitching() bool {
	return s.Class().IsHistory() && !s.separated.Load() && s.hasTenants()
}

// reconcileTenant is like Keeper.Reconcile, but for a tenant's stream. A node that is not the
// leader asks the leader node to create the stream or to raise its reservation.
func (s *Stream) reconcileTenant(ctx context.Context) (info *jetstream.StreamInfo, err error) {
	s.mu.Lock()
	wanted := min(s.own.wanted, s.limit.Load())
	s.mu.Unlock()
	suspect := s.own.suspect.Swap(false)
	if s.keeper.IsLeader() {
		if info, err = s.reconcileInheriting(ctx, suspect); err == nil && info.Config.MaxBytes < wanted {
			info = s.raiseReservation(ctx, info, wanted)
		}
	} else if info, err = s.keeper.Reconcile(ctx, s.now()); err != nil || suspect || info.Config.MaxBytes < wanted {
		request := streamRequest{Tenant: s.own.tenant, Stream: s.Name, Bytes: wanted, Suspect: suspect}
		if s.own.history.askLeader(ctx, request) {
			info, err = s.keeper.Reconcile(ctx, s.now())
		}
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.own.wanted <= wanted || wanted == s.limit.Load() {
		s.own.wanted = 0
	}
	if info.Config.MaxBytes < wanted {
		s.own.stuckAt = s.now()
	}
	return info, nil
}

// raiseReservation returns info if NATS refuses, because the stream is still usable.
func (s *Stream) raiseReservation(ctx context.Context, info *jetstream.StreamInfo, bytes int64) *jetstream.StreamInfo {
	config := info.Config
	config.MaxBytes = bytes
	raised, err := s.keeper.Update(ctx, config)
	if err != nil {
		s.log.Warn("cannot reserve more storage for a tenant; the tenant is held to its current reservation instead of its limit",
			"tenant", s.own.tenant, "reserved_bytes", info.Config.MaxBytes, "err", err)
		return info
	}
	return raised
}

func (s *Stream) setLimit(bytes int64) {
	if s.limit.Swap(bytes) != bytes {
		s.wake()
	}
}

// MaxBytes returns the number of bytes that the stream may store.
func (s *Stream) MaxBytes() int64 { return s.limit.Load() }

// TenantLimit returns the tenant's limit if that is lower than the limit of the class, and
// otherwise 0.
func (s *Stream) TenantLimit() int64 {
	if limit := s.limit.Load(); limit < s.Class().MaxBytes() {
		return limit
	}
	return 0
}

// capacity is like MaxBytes, but returns the reservation while that cannot be raised. The caller
// must hold mu.
func (s *Stream) capacity() int64 {
	if s.isStuck() {
		return min(s.limit.Load(), s.own.reserved)
	}
	return s.limit.Load()
}

// WasShortOfStorage reports whether the reservation of a tenant's stream could not be raised
// within the given time, and has not been raised since.
func (s *Stream) WasShortOfStorage(within time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own != nil && !s.own.stuckAt.IsZero() && s.now().Sub(s.own.stuckAt) < within
}

// isStuck reports whether the reservation currently acts as the limit. The caller must hold mu.
func (s *Stream) isStuck() bool {
	return s.own != nil && s.own.reserved > 0 && !s.own.stuckAt.IsZero() && s.now().Sub(s.own.stuckAt) < growthPause
}

// HasRoom reports whether n more bytes can be sent to the stream now. If they cannot, the
// caller must wait for a check and ask again, because the stream has yet to be created, enlarged
// or made indirect. The caller must record its write with BeginWrite and EndWrite.
func (s *Stream) HasRoom(n int) bool {
	if s.shared == nil {
		return !s.isSwitching()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || !s.verified {
		return false
	}
	need := storedMargin*int64(s.info.Bytes) + writeMargin*(s.writes.begun-s.writes.checked+int64(n))
	if need <= s.own.reserved || s.own.reserved >= s.capacity() {
		return true
	}
	s.own.wanted = max(s.own.wanted, need+need/2)
	return false
}

// WaitForRoom waits until the writes that BeginWrite has recorded can be sent.
func (s *Stream) WaitForRoom(ctx context.Context) error {
	for !s.HasRoom(0) {
		if _, err := s.WaitForEpoch(ctx, true); err != nil {
			return err
		}
	}
	return nil
}

// closeError returns the error for callers of a closed stream. The caller must hold mu.
func (s *Stream) closeError() *status.Error {
	if s.refusal != nil {
		return s.refusal
	}
	return status.ErrStopping
}

func isMissing(err error) bool { return errors.Is(err, jetstream.ErrStreamNotFound) }

// Tenant returns the registered tenant that owns the stream, or "" for a shared stream.
func (s *Stream) Tenant() string {
	if s.own == nil {
		return ""
	}
	return s.own.tenant
}
