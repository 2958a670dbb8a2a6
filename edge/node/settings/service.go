package settings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/fabric/history"
	"hawser/cluster/feed"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	"hawser/cluster/settings"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

const (
	pollInterval = 20 * time.Millisecond // while the node is behind, and while a request waits for it
	retryDelay   = time.Second           // after a version could not be applied, or no other node could confirm it
	// maxLag is how long a running node serves although it knows that it lacks the current version.
	maxLag = 10 * time.Second
)

// Deps holds the dependencies of a Service.
type Deps struct {
	Store      *Store
	Member     *membership.Member
	Components *component.List
	Sources    *config.Sources // nil if the configuration cannot be read again
	// IsLeaving reports whether an in-place upgrade has begun. The next process then applies new versions.
	IsLeaving func() bool
	// MayStore reports whether a class has data of any channel that matches a pattern, or cannot tell.
	MayStore func(ctx context.Context, c history.Class, pattern string) bool
}

// Service applies the stored settings to a node, and changes them for the admin API.
type Service struct {
	// Immutable after Open.
	env      component.Env
	deps     Deps
	feed     *feed.Feed
	changed  chan struct{} // capacity 1; signals that the feed has new records
	jobs     chan func()   // unbuffered; run by follow, so that none outlives the components
	changing chan struct{} // capacity 1; held during a change

	failure atomic.Pointer[error] // why the version in the feed could not be applied, or nil

	// Owned by follow.
	appliedHash uint64    // of the records whose current version is in effect
	hasApplied  bool      // whether appliedHash is valid
	isConfirmed bool      // whether the node has had the cluster's settings since it started
	behindSince time.Time // zero unless the ring announces records that the feed lacks
	nextInquiry time.Time // when the node may ask other nodes to confirm its version
}

var (
	_ component.Runner          = (*Service)(nil)
	_ component.Closer          = (*Service)(nil)
	_ component.AdminExtender   = (*Service)(nil)
	_ component.TroubleReporter = (*Service)(nil)
)

// Open loads the saved versions, and serves the calls of other nodes.
func Open(env component.Env, deps Deps) *Service {
	s := &Service{
		env:         env,
		deps:        deps,
		changed:     make(chan struct{}, 1),
		jobs:        make(chan func()),
		changing:    make(chan struct{}, 1),
		isConfirmed: !deps.Store.IsCatchingUp(),
		nextInquiry: time.Now().Add(retryDelay),
	}
	s.feed = deps.Member.OpenFeed(ring.Settings, func(_, _ []*clusterv1.TenantRecord) {
		wakeup.Send(s.changed)
	})
	for name, handle := range s.handlers() {
		deps.Member.HandleRelayedCalls(name, handle)
	}
	metrics.RegisterStoredSettings(env.Registry, func() uint64 { return deps.Store.Summary().GetStoredVersion() },
		deps.Store.IsCatchingUp)
	return s
}

// ExtendAdmin implements component.AdminExtender.
func (s *Service) ExtendAdmin(d *admin.Deps) { d.Settings = s }

// Troubles reports credentials that were changed in the files of a single node, but that the stored settings
// override. In a larger cluster, the files of each node are not the usual place for such a change.
func (s *Service) Troubles(time.Time) []*clusterv1.Trouble {
	c := s.deps.Store.current.Load().asked
	if len(c.Overridden) == 0 || len(s.deps.Member.View().State.GetNodes()) > 1 {
		return nil
	}
	return []*clusterv1.Trouble{{
		What: fmt.Sprintf("the stored settings override the changed %s in the node's files; "+
			"run hawser config use-files or hawser config apply FILE", strings.Join(c.Overridden, ", ")),
		Runbook: "nodes-have-different-settings",
	}}
}

// Close implements component.Closer.
func (s *Service) Close(context.Context) error {
	s.feed.Close()
	return nil
}

// Run implements component.Runner.
func (s *Service) Run(ctx context.Context) { component.RunAll(ctx, s.feed.Run, s.follow) }

// follow applies each new version, and decides whether the node may serve.
func (s *Service) follow(ctx context.Context) {
	select {
	case <-s.env.Life.Started():
	case <-ctx.Done():
		return
	}
	outdated := s.env.Conditions.New(conditions.Kind{
		Began: "the node refuses clients and backends, because it may not have the cluster's settings",
		Over:  "the node has the cluster's settings",
		Grace: conditions.DefaultGrace,
	}, "node", s.env.Node)
	for {
		ringChanged := s.deps.Member.Changed()
		delay, problem := s.synchronize(ctx)
		s.deps.Store.setProblem(problem)
		outdated.Report(problem)
		var retry <-chan time.Time
		if delay > 0 {
			retry = time.After(delay)
		}
		select {
		case <-ctx.Done():
			return
		case job := <-s.jobs:
			job()
		case <-s.changed:
		case <-ringChanged:
		case <-retry:
		}
	}
}

// synchronize applies the feed's version. It returns the delay until the next attempt, or 0 if none is
// needed, and the reason why the node must not serve.
func (s *Service) synchronize(ctx context.Context) (time.Duration, error) {
	if s.deps.IsLeaving() {
		return pollInterval, s.deps.Store.Ready()
	}
	s.isConfirmed = s.isConfirmed || s.feed.HasCaughtUp() || s.copyFromServingNode(ctx)
	if err := s.applyCopy(); err != nil {
		s.failure.Store(&err)
		return retryDelay, err
	}
	s.failure.Store(nil)
	isBehind := s.feed.Outdated() && s.deps.Member.View().State.GetSettingsHash() != 0
	if !isBehind {
		s.behindSince = time.Time{}
	} else if s.behindSince.IsZero() {
		s.behindSince = time.Now()
	}
	switch {
	case !s.isConfirmed:
		return pollInterval, errUnconfirmed
	case isBehind:
		if !s.feed.HasCaughtUp() || time.Since(s.behindSince) > maxLag {
			return pollInterval, errors.New("node: the cluster has newer settings, but no other node has sent them yet")
		}
		return pollInterval, s.deps.Store.Ready()
	case s.deps.Store.Current().Source == config.Awaited:
		return retryDelay, errNoSharedSettings
	}
	return 0, nil
}

// copyFromServingNode fetches the settings of a node that is serving, and reports whether that
// succeeded. It lets a node start without a quorum.
func (s *Service) copyFromServingNode(ctx context.Context) bool {
	if time.Now().Before(s.nextInquiry) {
		return false
	}
	defer func() { s.nextInquiry = time.Now().Add(retryDelay) }()
	for _, n := range s.inquire(ctx) {
		if n.Problem == "" && n.Node != s.env.Node && s.feed.Fetch(ctx, n.Node, s.deps.Member.ClusterID()) == nil {
			s.isConfirmed = true // the feed keeps the newest of the copies
		}
	}
	return s.isConfirmed
}

// CatchUpWith fetches the settings of another node. If it returns nil, this node does not serve with older ones.
func (s *Service) CatchUpWith(ctx context.Context, node string) error {
	if err := s.feed.Fetch(ctx, node, s.deps.Member.ClusterID()); err != nil {
		return err
	}
	if !s.env.Life.HasStarted() { // follow is not running, and the start may be waiting for the caller
		isNewer, err := s.isNewer(s.feed.Records())
		if isNewer {
			s.deps.Store.RequireCatchUp()
			wakeup.Send(s.changed)
		}
		return err
	}
	result := make(chan error, 1)
	select {
	case s.jobs <- func() { result <- s.catchUp(s.feed.Records()) }:
		return <-result
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// catchUp makes sure that the version in the feed's records is in effect. The settings must not change during an
// upgrade, but the node cannot pause until it has caught up, so that fails only if they would have to change.
func (s *Service) catchUp(records []*clusterv1.TenantRecord) error {
	if !s.deps.IsLeaving() {
		return s.applyCopy()
	}
	isNewer, err := s.isNewer(records)
	if isNewer {
		return errors.New("the node is being upgraded")
	}
	return err
}

// isNewer reports whether the records have a later version than the one that is in effect.
func (s *Service) isNewer(records []*clusterv1.TenantRecord) (bool, error) {
	h, err := settings.Read(records)
	return err == nil && h.Current().Number > s.deps.Store.Current().Version, err
}

// applyCopy makes the current version in the feed take effect.
func (s *Service) applyCopy() error {
	records := s.feed.Copy()
	if records == nil {
		return nil
	}
	if s.hasApplied && records.GetTenantsHash() == s.appliedHash {
		return nil
	}
	h, err := settings.Read(records.GetTenants())
	if err != nil {
		return err
	}
	store, v := s.deps.Store, h.Current()
	store.reloading.Lock()
	defer store.reloading.Unlock()
	running := store.current.Load()
	hasNewText := func() bool { return v.IsStored && v.Text != running.document.Text }
	switch {
	case v.Number < running.config.Version && !s.isConfirmed:
		return nil // the node's Raft member is still replaying its log
	case v.Number == 0 && running.config.Source != config.FromCluster:
	case v.Number != running.config.Version || hasNewText():
		next, err := s.configOf(h)
		if err == nil {
			next.Ignored, next.Overridden = s.findIgnored(next)
			err = store.install(next, s.deps.Components.Reload)
		}
		if err != nil {
			return fmt.Errorf("node: cannot apply version %d of the settings: %w", v.Number, err)
		}
	}
	s.appliedHash, s.hasApplied = records.GetTenantsHash(), true
	return nil
}

// configOf returns the node's configuration with the current version of h. The result is valid both now
// and after a restart. The caller must hold Store.reloading.
func (s *Service) configOf(h settings.History) (config.Config, error) {
	running := s.deps.Store.current.Load()
	next := running.asked
	if !h.Current().IsStored {
		own, err := s.readOwn()
		if err != nil {
			return next, err
		}
		next = next.WithSharedOf(own)
	}
	next, err := next.WithVersion(h, h.Current())
	if h.Current().IsStored {
		next = next.WithDevDefaults(s.deps.Store.given)
	}
	if err == nil {
		err = next.Validate()
	}
	if err == nil {
		err = running.config.WithSharedOf(next).Validate()
	}
	return next, err
}

// readOwn returns the configuration that the node would have without stored settings.
func (s *Service) readOwn() (config.Config, error) {
	if s.deps.Sources != nil && !s.deps.Store.given.IsDev {
		sources := *s.deps.Sources
		sources.WithoutStored = true
		return config.Load(sources)
	}
	if own := s.deps.Store.given; own.Source == config.FromFiles {
		return own, nil
	}
	return config.Config{}, errors.New("the node cannot read its configuration files again")
}

// findIgnored saves the feed's copy, so that commands on this machine see the new version, and returns
// the values of Config.Ignored and Config.Overridden.
func (s *Service) findIgnored(next config.Config) (ignored, overridden []string) {
	if s.feed.Save() != nil || s.deps.Sources == nil || next.Source != config.FromCluster {
		// The feed reports a failure and retries.
		return nil, nil
	}
	loaded, _ := config.Load(*s.deps.Sources) // an error in the files matters only for the next reload
	return loaded.Ignored, loaded.Overridden
}

// check reports whether the node could apply the current version of h.
func (s *Service) check(h settings.History) *clusterv1.SettingsReport {
	store := s.deps.Store
	store.reloading.Lock()
	defer store.reloading.Unlock()
	running := store.current.Load()
	next, err := s.configOf(h)
	if err == nil {
		err = config.Default().WithSharedOf(next).CheckFiles()
	}
	if err == nil {
		err = s.deps.Components.Check(running.config.WithSharedOf(next.Resolve()))
	}
	var own settings.Document
	switch {
	case err == nil && next.Source == config.FromFiles:
		own, err = next.Document()
	case running.config.Source == config.FromFiles:
		own = running.document
	}
	if err != nil {
		return &clusterv1.SettingsReport{Problem: err.Error()}
	}
	known := running.asked.Warnings()
	warnings := slices.DeleteFunc(next.Warnings(), func(w string) bool { return slices.Contains(known, w) })
	return &clusterv1.SettingsReport{FromFiles: own.Text, Warnings: warnings}
}
