package snapshots

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/streams"
)

// A MismatchError explains why a stream from a backup cannot be restored in this cluster.
type MismatchError struct{ Reason string }

// Error implements error.
func (e *MismatchError) Error() string { return e.Reason }

func mismatch(format string, args ...any) error { return &MismatchError{fmt.Sprintf(format, args...)} }

// A Plan describes how one stream is restored.
type Plan struct {
	Saved *Stream
	// Exists is true if the cluster has a stream with that name. Messages is its message count.
	Exists   bool
	Messages uint64
	// Unresponsive is true if the existing stream does not respond, so that its contents are unknown.
	Unresponsive bool
	// Continues is true if the existing stream is the one that was backed up or a restored copy of
	// it, and has not lost its end.
	Continues bool
	// Unused is true if no channel rule uses the stream. It is then restored as a retired stream.
	Unused bool
	// Expiring is true if some of the messages are older than the stream's age limit.
	Expiring bool

	config jetstream.StreamConfig // for the activated stream
	shared string                 // the name of the stream, or of the shared stream for the same channel rule
	token  string                 // identifies this restore in the metadata of the parked stream
}

// AssumeRulesOf makes Plan use the limits of the given streams instead of the node's channel rules. It
// allows a backup to be checked before its own rules are in effect.
func (s *Store) AssumeRulesOf(saved []*Stream) {
	s.configured = make(map[string]int64)
	for _, stream := range saved {
		if name := stream.Name(); name != s.JournalName() && !strings.Contains(name, "+") {
			s.configured[name] = stream.Config.MaxBytes
		}
	}
}

// Plan compares a stream from a backup with the cluster and changes nothing. It returns a
// *MismatchError if the stream cannot be restored.
func (s *Store) Plan(ctx context.Context, saved *Stream) (*Plan, error) {
	name := saved.Name()
	if !s.isOwnName(name) {
		return nil, mismatch("the backup contains the stream %q, which does not belong to this cluster", name)
	}
	if limit := s.connection.MaxPayload(); saved.LargestMessage > limit {
		return nil, mismatch("stream %s contains a message of %d bytes, but the NATS limit max_payload is %d bytes; increase the limit", name, saved.LargestMessage, limit)
	}
	existing, unresponsive, err := s.findExisting(ctx, name)
	if err != nil {
		return nil, err
	}
	// The streams of tenants have their own subjects and grow on demand.
	shared, _, ofTenant := strings.Cut(name, "+")
	shared = s.completeName(shared, ofTenant)
	journal, limit := name == s.JournalName(), s.configured[shared]
	p := &Plan{Saved: saved, Exists: unresponsive, Unresponsive: unresponsive, Unused: !journal && limit == 0, config: saved.Config, shared: shared, token: nuid.Next()}
	c := &p.config
	c.Placement, c.Mirror, c.Sources, c.Sealed, c.FirstSeq = nil, nil, nil, false, 0
	if existing != nil {
		p.Exists, p.Messages = true, existing.State.Msgs
		have := existing.Config
		p.Continues = !streams.IsRestoring(have) && streams.Created(existing).Equal(saved.Created) && existing.State.LastSeq >= saved.LastSeq
		c.Storage, c.Placement, c.Compression = have.Storage, have.Placement, have.Compression
		c.MaxAge, c.Duplicates = have.MaxAge, have.Duplicates
		if journal {
			limit = have.MaxBytes
		}
	}
	if limit > 0 && (!ofTenant || limit < c.MaxBytes) {
		c.MaxBytes = limit
	}
	if c.MaxBytes > 0 && saved.Bytes > uint64(c.MaxBytes) && c.MaxBytes < saved.Config.MaxBytes && !(journal && p.Continues) {
		return nil, mismatch("stream %s has %d bytes in the backup, but its limit in this cluster is %d bytes; increase %s", name, saved.Bytes, c.MaxBytes, limitSetting(saved.Kind()))
	}
	if saved.Opaque && c.Storage == jetstream.MemoryStorage {
		return nil, mismatch("stream %s was backed up from files by a NATS server before 2.15, and cannot be restored into memory", name)
	}
	if saved.Kind() == KindState && c.MaxBytes > 0 { // NATS would make room by removing the base of a channel
		c.MaxBytes = max(c.MaxBytes, int64(saved.CopiedBytes))
	}
	p.Expiring = c.MaxAge > 0 && saved.Messages > 0 && time.Since(saved.Oldest) > c.MaxAge
	// With one replica, a restore does not depend on an election, and all replicas that the leader
	// node adds later have the same creation time, from which the epoch is derived.
	c.Replicas, c.Metadata = 1, maps.Clone(c.Metadata)
	if c.Metadata == nil {
		c.Metadata = make(map[string]string)
	}
	maps.DeleteFunc(c.Metadata, func(key, _ string) bool { return strings.HasPrefix(key, "_nats") })
	if !journal && !ofTenant { // the leader node adopts the stream and applies the current channel rule
		*c = s.retire(*c)
	}
	return p, nil
}

// findExisting returns the stream that a restore would replace, or nil if there is none or it does
// not respond. It returns an error if JetStream itself does not respond.
func (s *Store) findExisting(ctx context.Context, name string) (info *jetstream.StreamInfo, unresponsive bool, err error) {
	limit := electionTimeout
	if s.waited {
		limit = briefTimeout
	}
	if info, err = s.fetchInfoWithin(ctx, name, limit); err == nil {
		return info, false, nil
	}
	s.waited = true
	if s.request(ctx, s.apiPrefix+"STREAM.NAMES", nil, nil) != nil { // only the JetStream leader responds
		return nil, false, err
	}
	info, err = s.fetchInfoWithin(ctx, name, briefTimeout) // JetStream may have just recovered
	return info, err != nil, nil
}

// completeName returns the name of a shared stream, given the first part of a stream's name. The
// name of a tenant's stream may contain only the beginning of the shared name. If several rules
// match, the one with the highest byte limit is chosen.
func (s *Store) completeName(part string, ofTenant bool) string {
	const keptBytes = 64 // see history.Class.TenantStreamName
	if s.configured[part] > 0 || !ofTenant || len(part) != len(streams.Prefix(s.prefix))+keptBytes {
		return part
	}
	shared := part
	for name, bytes := range s.configured {
		if strings.HasPrefix(name, part) && bytes > s.configured[shared] {
			shared = name
		}
	}
	return shared
}

func limitSetting(kind string) string {
	if kind == KindJournal {
		return "journal.bytes"
	}
	return kind + "_bytes in the channel rule"
}

// retire returns the configuration of a stream that accepts no publications.
func (s *Store) retire(c jetstream.StreamConfig) jetstream.StreamConfig {
	c.Subjects, c.RePublish, c.SubjectTransform = []string{"_" + s.prefix + ".retired." + c.Name}, nil, nil
	return c
}

// parkedConfig returns the configuration with which the stream is restored.
func (s *Store) parkedConfig(p *Plan) jetstream.StreamConfig {
	c := s.retire(p.config)
	c.AllowDirect, c.Metadata = false, maps.Clone(c.Metadata)
	c.Metadata[streams.MetadataRestoring] = p.token
	if c.Placement == nil && s.Servers.Tags != nil { // Activate removes the placement
		if tags := s.Servers.Tags(); len(tags) > 0 {
			c.Placement = &jetstream.Placement{Tags: []string{tags[s.placed%len(tags)]}}
			s.placed++
		}
	}
	return c
}

// Reserve verifies that NATS has storage for the streams that do not exist yet, by creating them
// empty. If it fails, it deletes them again. The caller must otherwise restore every stream or call
// Abandon.
func (s *Store) Reserve(ctx context.Context, plans []*Plan) error {
	for i, p := range plans {
		if p.Exists {
			continue
		}
		err := s.request(ctx, s.apiPrefix+"STREAM.CREATE."+p.Saved.Name(), encode(s.parkedConfig(p)), nil)
		if err == nil || streams.HasCode(err, jetstream.JSErrCodeStreamNameInUse) { // the leader node has just created it
			continue
		}
		s.Abandon(ctx, plans[:i+1])
		if isOutOfStorage(err) {
			return mismatch("NATS cannot reserve %d bytes for stream %s; increase the NATS storage limit: %v", p.config.MaxBytes, p.Saved.Name(), err)
		}
		return fmt.Errorf("stream %s: %w", p.Saved.Name(), err)
	}
	return nil
}

func isOutOfStorage(err error) bool {
	const codeOutOfMemory = 10028
	return slices.ContainsFunc([]jetstream.ErrorCode{streams.CodeNoResources, streams.CodeOutOfStorage, streams.CodeNoPeers, codeOutOfMemory},
		func(code jetstream.ErrorCode) bool { return streams.HasCode(err, code) })
}

// Abandon deletes the streams that are still parked. It stops at the first failure, because the
// leader node also deletes such streams.
func (s *Store) Abandon(ctx context.Context, plans []*Plan) {
	for _, p := range plans {
		info, err := s.fetchInfo(ctx, p.Saved.Name())
		if err != nil || p.isParked(info) && s.deleteStream(ctx, p.Saved.Name()) != nil {
			return
		}
	}
}

func (p *Plan) isParked(info *jetstream.StreamInfo) bool {
	return info != nil && info.Config.Metadata[streams.MetadataRestoring] == p.token
}
