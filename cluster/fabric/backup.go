package fabric

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/snapshots"
	"hawser/cluster/fabric/streams"
)

// OpenSnapshots opens a separate NATS connection for a backup or a restore, so that the transfer
// cannot delay other messages. The caller must close the store before it closes the fabric. The
// journal is nil if the node has none.
func (f *Fabric) OpenSnapshots(j *journal.Journal) (*snapshots.Store, error) {
	l := &bus.Link{
		Name:      "backup",
		Log:       f.endpoint.Log,
		InOrder:   true,
		OnConnect: func() {},
		OnSlow:    func(*nats.Subscription) {},
	}
	access := f.busAccess()
	access.Failover = nil // a new NATS connection does not know the discovered servers, which the other connections may be using
	if err := l.Open(access); err != nil {
		return nil, err
	}
	if !l.IsConnected() {
		l.Close()
		return nil, streams.ErrNotConnected
	}
	configured, replicas := make(map[string]int64), make(map[string]int)
	for _, c := range f.rules.Classes() {
		if c.HasStream() {
			name := c.StreamName(f.cfg.Prefix)
			configured[name], replicas[name] = c.MaxBytes(), c.Replicas
		}
	}
	s, err := snapshots.New(l.Connection, l.Close, f.cfg.Prefix, f.cfg.JetStreamDomain, configured)
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("fabric: %w", err)
	}
	if j != nil {
		replicas[s.JournalName()] = j.ReplicaCount()
	}
	policy := f.replicaPolicy(l)
	s.Servers.Replicas = func(shared string) int { return policy.Least(replicas[shared]) }
	s.Servers.Reconcile = func() { f.reconcileStreams(j) }
	if !f.IsExternal() {
		s.Servers.StoredThrough = f.role.StoredThrough
		s.Servers.IsUp, s.Servers.Tags = f.role.IsUp, func() []string { return f.role.Group(nil).TagsToAvoidFailed() }
	}
	return s, nil
}

// ForeignStreams returns the sorted names of the streams that backends have created on the embedded
// servers. It returns none for external servers, whose other streams are not the cluster's data.
func (f *Fabric) ForeignStreams(ctx context.Context) (names []string, err error) {
	if f.IsExternal() || !f.cfg.Embedded.JetStream {
		return nil, nil
	}
	api, err := streams.NewJetStream(f.endpoint.Control.Connection, "")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	list := api.StreamNames(ctx)
	for name := range list.Name() {
		if !strings.HasPrefix(name, streams.Prefix(f.cfg.Prefix)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, streams.ExplainError(list.Err())
}

// reconcileStreams schedules a check of every stream, including the tenants' streams that this node
// has not used yet.
func (f *Fabric) reconcileStreams(j *journal.Journal) {
	f.history.UpdateTenants()
	f.history.Wake()
	if j != nil {
		j.Refresh()
	}
}

// RecheckStreams makes this node verify the epoch of every history and state stream before it next
// uses the stream. Until then, the node reports none of the stream's replicas.
func (f *Fabric) RecheckStreams() {
	f.history.ForgetReplicas()
	f.history.Invalidate()
	f.history.UpdateTenants() // the leader node looks for restored streams that it has not used yet
}

// HasStreams reports whether any class stores its channels in JetStream.
func (f *Fabric) HasStreams() bool { return len(f.history.All()) > 0 }

// StreamsVerified returns nil if every history and state stream has been found usable since the
// last call to RecheckStreams.
func (f *Fabric) StreamsVerified() error {
	if err := f.history.Ready(); err != nil || f.history.Verified() {
		return err
	}
	return errors.New("the streams have not been checked yet")
}
