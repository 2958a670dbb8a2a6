package backups

import (
	"context"

	"hawser/cluster/admin"
	"hawser/cluster/backup"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/feed"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/node/webhooks"
	"hawser/edge/observe/metrics"
	"hawser/edge/sessions/access"
)

// Deps holds the dependencies of Backups.
type Deps struct {
	Hold       *backup.Hold // active while a restore replaces the streams
	Member     *membership.Member
	Fabric     *fabric.Fabric
	TenantFeed *feed.Feed
	Access     *access.Lists
	Peers      access.Peers
	Settings   admin.Settings
	Journal    *journal.Journal // nil if the journal is disabled
	Webhooks   *webhooks.Webhooks
	DrainErr   func() error
	// RenewSegment records the node's connections again after a restore has replaced the journal.
	RenewSegment func(ctx context.Context, after uint64) error
}

// Backups owns the backup service.
type Backups struct{ service *backup.Service }

var (
	_ component.Closer        = (*Backups)(nil)
	_ component.AdminExtender = (*Backups)(nil)
)

// Open creates the service.
func Open(env component.Env, deps Deps) (*Backups, error) {
	cfg := env.Config()
	service, err := backup.Open(backup.Deps{
		Node:          env.Node,
		Cluster:       cfg.Cluster.Name,
		Prefix:        cfg.NATS.Prefix,
		Version:       env.Version,
		DataDir:       cfg.Node.DataDir,
		Fabric:        deps.Fabric,
		Hold:          deps.Hold,
		View:          deps.Member.View,
		Group:         deps.Member.Group,
		Access:        backupAccess{deps.Access, deps.Peers, deps.TenantFeed},
		Settings:      backupSettings{deps.Settings, env},
		Log:           env.Log,
		CheckDrain:    deps.DrainErr,
		Journal:       deps.Journal,
		Marks:         deps.Webhooks.Marks(),
		RenewSegment:  deps.RenewSegment,
		PauseWebhooks: deps.Webhooks.Pause,
	})
	if err != nil {
		return nil, err
	}
	metrics.Register(env.Registry, service.Stats)
	return &Backups{service}, nil
}

// Busy returns the name of the task that is running, or "" if there is none.
func (b *Backups) Busy() string { return b.service.Busy() }

// ExtendAdmin implements component.AdminExtender.
func (b *Backups) ExtendAdmin(d *admin.Deps) { d.Backups = b.service }

// Close implements component.Closer.
func (b *Backups) Close(context.Context) error {
	b.service.Close()
	return nil
}

// backupAccess adapts the access lists to the backup.Access interface.
type backupAccess struct {
	lists   *access.Lists
	peers   access.Peers
	tenants *feed.Feed
}

// Export implements backup.Access.
func (a backupAccess) Export() (l backup.Lists) {
	l.Blocks, l.Revocations, l.Kicks = a.lists.Export()
	return l
}

// Merge implements backup.Access.
func (a backupAccess) Merge(ctx context.Context, l backup.Lists) {
	a.tenants.Distribute(ctx) // a node ignores the blocks of a restored tenant while it considers the tenant removed
	a.lists.Import(ctx, l.Blocks, l.Revocations, l.Kicks)
}

// FetchFrom implements backup.Access.
func (a backupAccess) FetchFrom(ctx context.Context, node string) bool {
	return a.lists.SyncWith(ctx, a.peers, node)
}
