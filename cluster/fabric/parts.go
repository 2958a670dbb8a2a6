package fabric

import (
	"context"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/ordered"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/storage"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/fabric/unnumbered"
	"hawser/cluster/fabric/writes"
	"hawser/proto/support/conditions"
)

// This file creates the parts of a Fabric and connects them to each other. No part knows the Fabric.

func newFabric(cfg Config, receiver Receiver) *Fabric {
	f := &Fabric{
		cfg:        cfg,
		receiver:   receiver,
		count:      &bus.InterestCount{Max: int64(cfg.MaxInterests)},
		expiryKick: make(chan struct{}, 1),
		canaryKick: make(chan struct{}, 1),
		closed:     make(chan struct{}),
	}
	// The fabric outlives the context passed to Open, which applies only to startup.
	f.ctx, f.cancel = context.WithCancelCause(context.Background())
	f.endpoint = f.newEndpoint()
	f.peers = newPeerWatch(f)
	f.absence = f.newAbsence()
	f.rules = f.newRules()
	f.openStreams()
	f.role = f.newRole()
	f.live = f.newLive()
	f.entry = f.newEntry()
	node := unnumbered.Node{Endpoint: f.endpoint, Live: f.live, Peers: f.peers}
	f.standIn = unnumbered.NewStandIn(f.ctx, node)
	f.replay = &unnumbered.Replay{Node: node}
	f.repeats = unnumbered.NewRepeats(node)
	f.rules.Open(f.history)
	return f
}

func (f *Fabric) newEndpoint() *bus.Endpoint {
	cfg := &f.cfg
	e := &bus.Endpoint{
		Node:     cfg.NodeID,
		Process:  nuid.Next(),
		Prefix:   cfg.Prefix,
		Start:    time.Now(),
		Subjects: bus.NewSubjects(cfg.Prefix, cfg.NodeID),
		Lateness: cfg.Lateness,
	}
	e.Log, f.closeLog = conditions.Of(cfg.Conditions, cfg.Logger)
	e.Drops = bus.NewDropLog(e.Log)
	f.outage = bus.NewOutage(e.Log)
	if f.IsExternal() {
		f.failover = bus.NewFailover(cfg.URL, cfg.CanaryTimeout, e.Log)
	}
	e.Control = &bus.Link{Name: "control", Log: e.Log, Outage: f.outage, InOrder: true}
	e.Control.OnConnect = func() {
		f.peers.Wake()
		f.live.HandleConnect()
	}
	e.Control.OnSlow = func(*nats.Subscription) {} // nothing to do, because Stats reads the drop count directly
	e.Publisher = bus.NewPublisher(e.Control, cfg.PendingPublishes, cfg.PendingPublishBytes)
	e.Requests = bus.NewRequests(e.Publisher, cfg.PendingRequests, cfg.RPCTimeout, f.wakeExpiry)
	e.Requests.Archives = &bus.Archives{FetchInfo: f.fetchStreamInfo, Streams: make(map[bus.StreamID]*bus.Archive)}
	e.Nodes = bus.NewNodes(f.ctx, cfg.Prefix, e.Control, e.Publisher)
	tuning := bus.LaneConfig{
		Linger:  cfg.InterestLinger,
		Wait:    cfg.interestWait,
		Pending: cfg.PendingMessages,
		Now:     cfg.nowFunc(),
	}
	for i := range cfg.DataConns {
		l := &bus.Link{Name: "data " + strconv.Itoa(i), Log: e.Log, Outage: f.outage}
		e.Lanes = append(e.Lanes, bus.NewLane(f.ctx, tuning, l, f.count))
	}
	return e
}

func (f *Fabric) newRules() *rules.Book {
	cfg := &f.cfg
	return rules.New(f.ctx, rules.Config{
		Endpoint:     f.endpoint,
		Parts:        changeParts{f},
		Logger:       cfg.Logger,
		Initial:      rules.Rules{Version: cfg.Version, Classes: cfg.Classes},
		Subscribers:  cfg.Subscribers,
		IsCatchingUp: cfg.IsCatchingUp,
		MayHavePeers: cfg.Members != nil && !cfg.Embedded.Alone,
		Interval:     cfg.CanaryInterval,
		MaxBytes:     cfg.PendingPublishBytes / 2,
		MinCost:      cfg.PendingPublishBytes / cfg.PendingPublishes,
	})
}

// openStreams creates the parts that use JetStream.
func (f *Fabric) openStreams() {
	cfg, e := &f.cfg, f.endpoint
	node := history.Node{
		Log:             e.Log,
		Outage:          f.outage,
		Replicas:        f.replicaPolicy,
		OnChange:        f.handleEpochChange,
		OnRouting:       f.rules.HandleLayout,
		HasStalledRoute: func() bool { return f.peers.State().HasStalledRoute },
		OnElection:      f.handleElection,
		OwnReplicas:     cfg.Hooks.OwnReplicas,
	}
	if !f.IsExternal() && !cfg.isManual {
		node.OwnReplicas = f.ownReplicas
	}
	f.history = history.New(f.historyConfig(), node)
	f.disks = storage.NewDisks(storage.Config{
		Endpoint: e,
		History:  f.history,
		Reclaim:  func() { core.ServerOf(f.role).Reclaim() },
		OnLimit:  cfg.OnDiskLimit,
	})
	f.states = f.newStates()
	if f.history == nil {
		return
	}
	f.ordered = ordered.New(ordered.Config{
		Endpoint:        e,
		History:         f.history,
		Receiver:        f.receiver,
		DigestThreshold: cfg.Hooks.DigestThreshold,
		Drops:           cfg.Hooks.DropLive,
	})
	f.writer = writes.New(writes.Config{
		Endpoint:   e,
		History:    f.history,
		MaxWrites:  cfg.PendingPublishes,
		MaxBytes:   cfg.PendingPublishBytes,
		APIPrefix:  streams.APIPrefix(cfg.JetStreamDomain),
		PlainIDs:   &f.plainIDs,
		CheckDisk:  f.checkDisk,
		Explain:    f.explainPublishError,
		WakeExpiry: f.wakeExpiry,
	})
}

func (f *Fabric) newRole() *core.Manager {
	cfg := &f.cfg
	return core.New(f.ctx, core.Config{
		Endpoint:    f.endpoint,
		Interests:   f.count,
		History:     f.history,
		Peers:       f.peers,
		Users:       serverUsers{f.disks, f},
		Ready:       f.Ready,
		Logger:      cfg.Logger,
		Role:        cfg.Role,
		IsClustered: cfg.isClustered(),
		Server:      cfg.serverOptions(),
		Inherited:   cfg.Inherited,
		Interval:    cfg.CanaryInterval,
		Timeout:     cfg.CanaryTimeout,
	})
}

func (f *Fabric) newLive() *live.Delivery {
	cfg := &f.cfg
	return live.New(f.ctx, live.Config{
		Endpoint:     f.endpoint,
		Receiver:     f.receiver,
		Peers:        f.peers,
		Server:       f.role,
		Export:       cfg.Export,
		Sender:       cfg.Replay.GetSender(),
		IsExternal:   f.IsExternal(),
		IsNumbered:   f.IsExternal() || cfg.isClustered(),
		HasJetStream: cfg.Embedded.JetStream,
		Start:        f.peers.table.Start(),
		Interval:     cfg.CanaryInterval,
		Timeout:      cfg.CanaryTimeout,
		GoneDelay:    cfg.GoneDelay,
		Home:         cfg.Home,
		Dispatch:     f.dispatch,
		WakeExpiry:   f.wakeExpiry,
		OnRepublish:  func() { f.entry.UpdateSubjects() },

		Failover:        f.failover,
		SourcesFile:     cfg.SourcesFile,
		JetStreamDomain: cfg.JetStreamDomain,
	})
}

func (f *Fabric) newEntry() *entry.Router {
	cfg := entry.Config{
		Endpoint:   f.endpoint,
		Rules:      f.rules,
		Live:       f.live,
		History:    f.history,
		Writer:     f.writer,
		Access:     f.busAccess(),
		Forward:    f.cfg.Forward,
		Divert:     f.cfg.Divert,
		OnOpen:     f.peers.Observe,
		MaxPending: f.cfg.PendingMessages,
	}
	cfg.HasSubstitute = f.cfg.Replay.GetHasSubstitute()
	if !f.IsExternal() {
		cfg.Server = f.role.OwnServer()
	}
	return entry.New(cfg)
}

// changeParts implements rules.Parts.
type changeParts struct{ f *Fabric }

// Announce implements rules.Parts.
func (p changeParts) Announce() {
	p.f.peers.Observe()
	p.f.peers.sendHeartbeat(true)
}

// Reroute implements rules.Parts.
func (p changeParts) Reroute() { p.f.entry.Reroute() }

// AwaitRoutes implements rules.Parts.
func (p changeParts) AwaitRoutes(ctx context.Context) { p.f.entry.AwaitRoutes(ctx) }

// AwaitWrites implements rules.Parts.
func (p changeParts) AwaitWrites(ctx context.Context) error {
	if p.f.writer == nil {
		return nil
	}
	return p.f.writer.AwaitPending(ctx)
}

// MoveStates implements rules.Parts.
func (p changeParts) MoveStates() { p.f.states.MoveChannels() }

// serverUsers implements core.Users.
type serverUsers struct {
	*storage.Disks
	f *Fabric
}

// Serve implements core.Users.
func (u serverUsers) Serve(ctx context.Context) {
	if err := u.f.entry.Serve(ctx); err != nil && ctx.Err() == nil {
		u.f.cfg.Logger.Error("cannot receive the messages of NATS backends, so they cannot log in to this node",
			"err", err)
	}
}

// Drain implements core.Users.
func (u serverUsers) Drain(ctx context.Context) { u.f.drainEntry(ctx) }

// ownReplicas implements history.Node.OwnReplicas.
func (f *Fabric) ownReplicas(live string) map[string]history.Replica {
	return asHistoryReplicas(core.ServerOf(f.role).Replicas(live))
}

func asHistoryReplicas(replicas map[string]embedded.JudgedReplica) map[string]history.Replica {
	all := map[string]history.Replica{}
	for name, r := range replicas {
		all[name] = history.LocatingReplica(r)
	}
	return all
}

// replicaPolicy returns the replica policy for a stream that is managed over the NATS connection l.
func (f *Fabric) replicaPolicy(l *bus.Link) streams.ReplicaPolicy {
	return streams.ReplicaPolicy{Servers: func() int { return f.role.CountServers() }, Number: func() int {
		if f.role.NeedsOneReplica() {
			return 1
		}
		return streams.AutoReplicas(l.Connection)
	}}
}

// maintainsStreams reports whether this node creates, updates and deletes the streams of channels.
func (f *Fabric) maintainsStreams() bool { return f.cfg.leaderFunc()() && !f.rules.IsOutdated() }
