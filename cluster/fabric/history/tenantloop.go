package history

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/tenants"
)

const (
	tenantTick = time.Second // how often tenantLoop looks for a change of the leader or the usage
	// askTimeout is how long a node waits for the leader node to check a stream. The rest of
	// streams.CheckTimeout is left for the node's own check.
	askTimeout = 2 * time.Second
)

// Usage is the storage that a registered tenant uses on each replica, in bytes.
type Usage struct {
	History int64 `json:"history,omitempty"`
	State   int64 `json:"state,omitempty"`
}

// TenantUsage returns the usage that the leader node last announced. The leader measures each
// stream at least every 30s. TenantUsage does not block.
func (h *History) TenantUsage(tenant string) Usage {
	if h == nil || h.tenants.usage.Load() == nil {
		return Usage{}
	}
	return (*h.tenants.usage.Load())[tenant]
}

// A streamRequest asks the leader node to check a tenant's stream, and therefore to create it.
type streamRequest struct {
	Tenant  string `json:"tenant"`
	Stream  string `json:"stream"`
	Bytes   int64  `json:"bytes,omitempty"`   // the reservation that is needed
	Suspect bool   `json:"suspect,omitempty"` // see Stream.SuspectLateWrite
}

func (h *History) requestSubject() string { return "_" + h.cfg.Prefix + ".tenants.check" }
func (h *History) usageSubject() string   { return "_" + h.cfg.Prefix + ".tenants.usage" }

// askLeader reports whether the leader node has checked the stream.
func (h *History) askLeader(ctx context.Context, q streamRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	data, _ := json.Marshal(q) // a streamRequest can always be encoded
	_, err := h.Link.Connection.RequestWithContext(ctx, h.requestSubject(), data)
	return err == nil
}

// handleRequest serves a streamRequest. It does not block.
func (h *History) handleRequest(m *nats.Msg) {
	var q streamRequest
	if !h.cfg.IsLeader() || json.Unmarshal(m.Data, &q) != nil {
		return
	}
	s := h.findByName(q.Tenant, q.Stream)
	if s == nil {
		return
	}
	s.mu.Lock()
	s.own.wanted = max(s.own.wanted, q.Bytes)
	s.mu.Unlock()
	if q.Suspect {
		s.SuspectLateWrite()
	}
	// Without a response, the other node asks again.
	s.AfterCheck(func(CheckResult, *status.Error) { _ = m.Respond(nil) })
}

// findByName returns the stream with the given name if it belongs to a registered tenant and a
// configured class, and otherwise nil.
func (h *History) findByName(tenant, name string) *Stream {
	t := h.tenants.registry.Current().Get(tenant)
	for _, shared := range h.All() {
		if t != nil && shared.Class().TenantStreamName(h.cfg.Prefix, t) == name {
			if s := h.Of(shared, tenant); s.Name == name {
				return s
			}
		}
	}
	return nil
}

// tenantLoop receives the tenants' usage. On the leader node, it also announces that usage,
// finds the streams that other leaders have created, and deletes the data of removed tenants.
func (h *History) tenantLoop(ctx context.Context) {
	// These calls fail only if the NATS connection is closed, which also ends the subscriptions.
	_, _ = h.Link.Connection.Subscribe(h.requestSubject(), h.handleRequest)
	_, _ = h.Link.Connection.Subscribe(h.usageSubject(), h.handleUsage)
	_, _ = h.Link.Connection.QueueSubscribe(h.mirrorAPI()+".CONSUMER.>", "hawser", h.relayMirrorRequest)
	ticker := time.NewTicker(tenantTick)
	defer ticker.Stop()
	var listAt, announceAt time.Time
	purged := map[tenants.Tombstone]bool{}
	for {
		if now := time.Now(); !h.cfg.IsLeader() {
			listAt = time.Time{}
		} else {
			if !now.Before(listAt) {
				if err := errors.Join(h.reviewStreams(ctx), h.purgeRemoved(ctx, purged)); err != nil {
					h.node.Log.Debug("the streams of tenants will be reviewed again", "err", err)
					listAt = now.Add(streams.Backoff.Max)
				} else {
					listAt = now.Add(streams.CheckEvery)
				}
			}
			if h.announceUsage(!now.Before(announceAt)) {
				announceAt = now.Add(streams.CheckEvery)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-h.tenants.kick:
			listAt = time.Time{}
		case <-ticker.C:
		}
	}
}

// reviewStreams starts to maintain every stream of a registered tenant, and handles the others.
func (h *History) reviewStreams(ctx context.Context) error {
	listing, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	var others []string
	names := h.api.StreamNames(listing)
	for name := range names.Name() {
		rest, ours := strings.CutPrefix(name, streams.Prefix(h.cfg.Prefix))
		parts := strings.Split(rest, tenantSeparator)
		if ours && len(parts) == 3 && h.findByName(parts[1], name) == nil {
			others = append(others, name)
		}
	}
	errs := []error{names.Err()}
	for _, name := range others {
		errs = append(errs, h.reviewUnused(ctx, name))
	}
	return errors.Join(errs...)
}

// reviewUnused deletes a stream if its tenant was removed, and retires it if its class was
// removed. The stream of an unknown tenant is left alone, because this node's registry may be
// outdated or may not have been restored yet.
func (h *History) reviewUnused(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	stream, err := h.api.Stream(ctx, name)
	if isMissing(err) { // tenantLoop and ReleaseName may review a stream at the same time
		return nil
	} else if err != nil {
		return err
	}
	config := stream.CachedInfo().Config
	tenant := config.Metadata[metadataTenant]
	created, err := strconv.ParseInt(config.Metadata[metadataTenantCreated], 10, 64)
	if err != nil || !h.cfg.IsLeader() {
		return nil
	}
	id := name[strings.LastIndex(name, tenantSeparator)+1:]
	if !h.belongsToCluster(config) {
		return nil // the stream belongs to a cluster whose prefix starts with this cluster's prefix
	}
	set := h.tenants.registry.Current()
	t := set.Get(tenant)
	isReplaced := t != nil && t.Created > created
	isRemoved := t == nil && isBuried(set, tenant, created)
	switch {
	case isReplaced || isRemoved:
		if err := h.api.DeleteStream(ctx, name); err != nil && !isMissing(err) {
			return err
		}
		h.indexer.requestReview()
		h.node.Log.Info("deleted a stream of a removed tenant", "tenant", tenant, "stream", name)
	case t != nil && t.Created == created &&
		!slices.ContainsFunc(h.All(),
			func(s *Stream) bool { return tenantStreamID(*s.Class(), tenant, created) == id }):
		if config.RePublish != nil {
			return h.retirer.retireOne(ctx, h.api, name)
		}
		h.retirer.shrinkOne(ctx, h.api, name)
	}
	return nil
}

// belongsToCluster reports whether a stream listens on a subject of this cluster or mirrors one of its streams.
func (h *History) belongsToCluster(config jetstream.StreamConfig) bool {
	isOwnSubject := func(subject string) bool { return strings.HasPrefix(subject, "_"+h.cfg.Prefix+".") }
	if slices.ContainsFunc(config.Subjects, isOwnSubject) {
		return true
	}
	isMirrored := func(s *Stream) bool { return s.Name == config.Mirror.Name }
	return config.Mirror != nil && slices.ContainsFunc(h.All(), isMirrored)
}

// isBuried reports whether a tombstone covers the tenant that was created at the given time.
func isBuried(set *tenants.Set, tenant string, created int64) bool {
	for t := range set.Tombstones() {
		if t.Name == tenant {
			return t.Created >= created
		}
	}
	return false
}

// purgeRemoved deletes the state that removed tenants stored before they were registered. The
// purged map records the tombstones that have been handled.
func (h *History) purgeRemoved(ctx context.Context, purged map[tenants.Tombstone]bool) error {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	set := h.tenants.registry.Current()
	maps.DeleteFunc(purged, func(t tenants.Tombstone, _ bool) bool { return !set.Removed(t.Name) })
	for t := range set.Tombstones() {
		if purged[t] {
			continue
		}
		for _, shared := range h.All() {
			if err := h.purgeSharedState(ctx, shared, t.Name); err != nil {
				return err
			}
		}
		if err := h.purgeRetired(ctx, t.Name, t.Name+".>", new(Copies)); err != nil {
			return err
		}
		purged[t] = true
	}
	return nil
}

// announceUsage sends the usage of all tenants to all nodes, if it has changed or always is
// true. It reports whether it has sent the usage.
func (h *History) announceUsage(always bool) bool {
	all := map[string]Usage{}
	for _, s := range h.TenantStreams() {
		u, bytes := all[s.own.tenant], int64(s.Report().Bytes)
		if s.Class().IsState() {
			u.State += bytes
		} else {
			u.History += bytes
		}
		if bytes > 0 {
			all[s.own.tenant] = u
		}
	}
	if last := h.tenants.usage.Swap(&all); !always && last != nil && maps.Equal(*last, all) {
		return false
	}
	data, _ := json.Marshal(all) // strings and numbers can always be encoded
	return h.Link.Connection.Publish(h.usageSubject(), data) == nil
}

func (h *History) handleUsage(m *nats.Msg) {
	var all map[string]Usage
	if !h.cfg.IsLeader() && json.Unmarshal(m.Data, &all) == nil {
		h.tenants.usage.Store(&all)
	}
}
