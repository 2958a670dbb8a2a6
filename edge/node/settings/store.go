package settings

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/membership"
	"hawser/cluster/settings"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/transport/admission"
	clusterv1 "hawser/proto/cluster/v1"
)

// Store holds a node's configuration. It is safe for concurrent use.
type Store struct {
	// Immutable after New.
	log         *slog.Logger
	isSimulated bool

	reloading sync.Mutex
	// Its streams, shared channels and homes apply until Config.Version changes; guarded by reloading.
	fixed   config.Config
	current atomic.Pointer[version] // replaced while reloading is held

	given config.Config // the last configuration that was passed to New, Update or Offer; guarded by reloading

	problem atomic.Pointer[error] // see Ready
}

var (
	_ component.TroubleReporter   = (*Store)(nil)
	_ component.HeartbeatReporter = (*Store)(nil)
)

// version is a configuration that the node has applied.
type version struct {
	config  config.Config
	asked   config.Config // as the sources define it, without derived values and with the keys that wait for a restart
	summary *clusterv1.Settings
	// document has the shared settings as they were when they were applied, because files can change afterward.
	document    settings.Document
	documentErr error
}

func newVersion(c, asked config.Config, restart []string) *version {
	written := c
	written.Channels = asked.Channels // see Config.Digests
	v := &version{config: c, asked: asked, summary: summarize(written, restart)}
	v.document, v.documentErr = asked.Document()
	return v
}

// New returns a store with the given configuration, or with the stored settings in its data directory
// if the configuration does not have them yet. The error is that of Config.Validate.
func New(cfg config.Config, isSimulated bool, log *slog.Logger) (*Store, error) {
	s := &Store{log: log, isSimulated: isSimulated, given: cfg}
	if cfg.Version == 0 && cfg.Source == config.FromFiles {
		// If this fails, the Service fetches the settings or reports the error.
		if saved, err := cfg.WithSaved(); err == nil {
			cfg = saved
		}
		if cfg.Source == config.FromCluster {
			cfg = cfg.WithDevDefaults(s.given)
		}
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s.fixed = s.applyFileLimit(cfg.Resolve())
	s.current.Store(newVersion(s.fixed, cfg, nil))
	if cfg.Source == config.Awaited {
		s.setProblem(errUnconfirmed)
	}
	return s, nil
}

// Current returns the configuration that is in effect.
func (s *Store) Current() config.Config { return s.current.Load().config }

// IsCatchingUp implements component.Env.IsCatchingUp.
func (s *Store) IsCatchingUp() bool { return s.Ready() != nil }

// Ready returns an error if the node must not serve, because its cluster may have newer settings.
func (s *Store) Ready() error {
	if err := s.problem.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *Store) setProblem(err error) { s.problem.Store(&err) }

var errUnconfirmed = errors.New(
	"node: waiting for the stored settings, which requires a leader or another node that is serving",
)

// RequireCatchUp keeps the node from serving until the Service has confirmed its settings.
func (s *Store) RequireCatchUp() { s.setProblem(errUnconfirmed) }

// Configured is like Current, but edge.max_connections has the value that the operator has set.
func (s *Store) Configured() config.Config {
	v := s.current.Load()
	c := v.config
	c.Edge.MaxConnections = v.asked.Edge.MaxConnections
	return c
}

// Summary returns the summary of the configuration that heartbeats carry.
func (s *Store) Summary() *clusterv1.Settings { return s.current.Load().summary }

// Update takes the keys that can change at run time from next, and passes the resulting
// configuration to apply. If apply succeeds, that configuration becomes the current one. Stored
// settings remain in effect.
func (s *Store) Update(next config.Config, apply func(config.Config) error) error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	given, before := next, s.current.Load().asked
	switch {
	case before.Source == config.FromCluster && next.Source == config.FromFiles:
		next.Ignored, _ = next.Changed(next.WithSharedOf(before))
		fallthrough
	case before.Source == config.FromCluster, next.Source == config.FromCluster:
		next = next.WithSharedOf(before)
	case next.Source == config.Awaited && before.Source != config.Awaited:
		return errNoSharedSettings
	}
	if before.Version > next.Version {
		next.Version, next.Revoked = before.Version, before.Revoked
	}
	if err := next.Validate(); err != nil {
		return err
	}
	if len(next.Ignored) > 0 {
		s.log.Warn("the node uses the stored settings and ignores its own values of some keys; change them with hawser config apply",
			"keys", next.Ignored, "settings_version", next.Version)
	}
	s.given = given
	return s.install(next, apply)
}

var errNoSharedSettings = errors.New("the node's configuration has no shared settings, such as the auth section, " +
	"and the cluster stores none; add them and restart the node, or run hawser config apply")

// install applies a configuration. The caller must hold s.reloading.
func (s *Store) install(asked config.Config, apply func(config.Config) error) error {
	before, next := s.Current(), s.applyFileLimit(asked.Resolve())
	live, restart := before.Changed(next)
	c := before.WithLive(next).WithSharedOf(next)
	if c.Version == before.Version {
		restart = append(restart, s.findFixedRules(before, c)...)
	}
	if err := apply(c); err != nil {
		return err
	}
	if c.Version != before.Version {
		s.fixed = c
	}
	s.current.Store(newVersion(c, asked, restart))
	s.log.Info("configuration reloaded", "changed", live, "needs_restart", restart, "settings_version", c.Version)
	return nil
}

// findFixedRules returns the keys of the channel rules in c that need a restart or a new Config.Version.
func (s *Store) findFixedRules(before, c config.Config) []string {
	// A new home also changes the streams and the shared channels. Those are compared with the old
	// homes in place, so that only the keys that the operator changed are reported.
	unmoved, keys := c.WithHomesOf(s.fixed.Channels)
	if !reflect.DeepEqual(s.fixed.Streams(), unmoved.Streams()) {
		// This key is also reported for changes to a history rule's pattern or limits, which are fixed
		// once the JetStream streams exist.
		keys = append(keys, "channels[].class")
		for _, text := range c.StorageWarnings(before) {
			s.log.Warn(text)
		}
	}
	if c.Region.Name != "" && !slices.Equal(s.fixed.Sharing(), unmoved.Sharing()) {
		keys = append(keys, "channels[].shared")
	}
	return keys
}

// summarize returns the summary of the configuration that heartbeats carry. The "restart"
// parameter lists the changed keys that c does not apply yet.
func summarize(c config.Config, restart []string) *clusterv1.Settings {
	digests, keyedBy := c.Digests()
	var stored uint64
	if c.Source == config.FromCluster {
		stored = c.Version
	}
	return &clusterv1.Settings{
		StoredVersion:    stored,
		Digests:          digests,
		KeyedBy:          keyedBy,
		HasClosedDefault: new(c.HasClosedDefault()),
		StateAges:        new(c.StateAgesDigest()),
		PendingRestart:   slices.DeleteFunc(slices.Clone(restart), config.IsJoinKey),
		BackendPorts: &clusterv1.BackendPorts{
			Api:               c.Applications.Listen != "",
			Nats:              c.NATS.URL == "" && c.NATS.Listen != "",
			NatsChecksTenants: c.NATS.UsesTLS(),
		},
	}
}

// applyFileLimit lowers edge.max_connections to fit the open file limit. Session placement
// also uses the lowered value, so that the node is not assigned sessions that it would have
// to reject.
func (s *Store) applyFileLimit(c config.Config) config.Config {
	files := admission.FileLimit()
	if files == 0 || s.isSimulated {
		return c
	}
	most := admission.ConnsWithin(files)
	if c.Edge.MaxConnections > most {
		level := slog.LevelWarn
		if c.Edge.MaxConnections == config.Default().Edge.MaxConnections {
			level = slog.LevelInfo // the operator did not set edge.max_connections, so a warning is not needed
		}
		s.log.Log(context.Background(), level,
			"the open file limit is too low for edge.max_connections, so this node will accept fewer connections; "+
				"raise the limit (ulimit -n or LimitNOFILE), or lower edge.max_connections",
			"max_connections", c.Edge.MaxConnections, "open_files", files, "connections", most)
	}
	if c.Edge.MaxConnections == 0 || c.Edge.MaxConnections > most {
		c.Edge.MaxConnections = most
	}
	return c
}

// Troubles reports a problem if an operator has set edge.max_connections higher than the open file limit
// allows. Ignored keys are not an error, because each change to the stored settings outdates the files.
func (s *Store) Troubles(time.Time) (all []*clusterv1.Trouble) {
	v := s.current.Load()
	asked, most := v.asked.Edge.MaxConnections, v.config.Edge.MaxConnections
	if asked > most && asked != config.Default().Edge.MaxConnections {
		all = append(all, &clusterv1.Trouble{
			What: fmt.Sprintf("edge.max_connections is %d, but the open file limit of %d allows only %d connections",
				asked, admission.FileLimit(), most),
			Runbook: "clients-are-turned-away",
		})
	}
	return all
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (s *Store) ReportHeartbeat(h *membership.HeartbeatStats) {
	v := s.current.Load()
	h.Release, h.Settings = v.config.Node.Release, v.summary
}
