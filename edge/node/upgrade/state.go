package upgrade

import (
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/handover"
	handoverv1 "hawser/proto/support/handover/v1"
	pausev1 "hawser/proto/support/pause/v1"
)

// Handover holds the state of a node that passes from one binary to the next.
type Handover struct {
	// Immutable after Inherit.
	env         component.Env
	process     *Process            // nil if the node cannot replace its process
	previous    *handoverv1.Process // nil unless this process continues an earlier one
	inherited   *pausev1.State      // the cluster's part of the previous state
	inheritedAt time.Time
	startedAt   time.Time // see StartTime

	resumeSecret string // inherited, or set by CarryResumeSecret while the components are being opened

	leaving   atomic.Bool // connections that cannot be carried are being moved, so relayed clients are rejected
	settled   bool        // the new process has passed a health check; owned by the caller of IsSettling
	departure *departure  // set when the node can no longer resume; owned by the node's Run method

	mu       sync.Mutex
	last     api.Upgrade       // guarded by mu; the ID is empty if there has been no upgrade
	outcomes map[string]uint64 // guarded by mu; includes the upgrades of earlier binaries
}

// NewHandover returns the state of a node that has not inherited anything.
func NewHandover(env component.Env) *Handover {
	h := &Handover{env: env, outcomes: make(map[string]uint64)}
	metrics.RegisterUpgrades(env.Registry, h.stats)
	return h
}

// Inherit applies the part of the previous binary's state that the components need when they are
// opened. The process is nil if the node cannot replace it.
func (h *Handover) Inherit(p *Process) (err error) {
	h.process = p
	h.previous, err = h.inheritState(h.env.Config())
	return err
}

// Listeners returns the listeners of the previous binary.
func (h *Handover) Listeners() []*handoverv1.Listener { return h.previous.GetListeners() }

// Cluster returns the cluster state of the previous binary, or nil if the process was started normally.
func (h *Handover) Cluster() *pausev1.State { return h.inherited }

// MustStop reports whether the previous binary was asked to stop during the upgrade.
func (h *Handover) MustStop() bool { return h.previous.GetStop() }

// ResumeSecret returns the generated resume secret of the previous binary, or "" after a normal start.
func (h *Handover) ResumeSecret() string { return h.resumeSecret }

// CarryResumeSecret sets the generated resume secret that the next binary receives.
func (h *Handover) CarryResumeSecret(secret string) { h.resumeSecret = secret }

// IsLeaving reports whether the node is preparing a handover, and must not accept relayed clients.
func (h *Handover) IsLeaving() bool { return h.leaving.Load() }

// IsCommitted reports whether the node has released its sockets and is closing for the next binary.
// Only the goroutine that closes the components may call it.
func (h *Handover) IsCommitted() bool { return h.departure != nil }

// ExportActors adds the actor system to the state. It requires that IsCommitted is true.
func (h *Handover) ExportActors() error {
	d := h.departure
	endStep(d.state, "close")
	d.state.Actors, d.err = d.actors.Export()
	endStep(d.state, "export")
	return d.err
}

// StartTime returns when this run of the node started. A handover does not start a new run.
// The first call must happen while the components are being opened.
func (h *Handover) StartTime() time.Time {
	if h.startedAt.IsZero() {
		h.startedAt = time.Now()
	}
	return h.startedAt
}

// IsSettling reports whether a failed health check must be ignored, because this process has
// only just taken over and has not passed a check yet.
func (h *Handover) IsSettling(now time.Time, failure error) bool {
	h.settled = h.settled || failure == nil || !now.Before(h.SettlesBy())
	return !h.settled
}

// SettlesBy returns the deadline for the first successful health check after an in-place upgrade.
// After a normal start, the deadline is in the past.
func (h *Handover) SettlesBy() time.Time { return h.inheritedAt.Add(settleWait) }

// PausedAt returns the time at which the previous process stopped serving. It must be called before Upgrader.Adopt.
func (h *Handover) PausedAt() time.Time { return time.Unix(0, h.previous.GetPausedAt()) }

// inheritState returns the state of the previous binary, or nil if the process was started normally.
func (h *Handover) inheritState(cfg config.Config) (inherited *handoverv1.Process, err error) {
	h.process.withState(func(state *handoverv1.Process) {
		if inherited = state; state == nil {
			return
		}
		endStep(state, "exec")
		h.resumeSecret = state.GetResumeSecret()
		maps.Copy(h.outcomes, state.GetOutcomes())
		// A listener whose address has changed stays open for a rollback, unless a new listener needs its port.
		addresses := cfg.ListenAddresses()
		state.Listeners = slices.DeleteFunc(state.Listeners, func(l *handoverv1.Listener) bool {
			conflicts := addresses[l.GetKey()] != l.GetAddress() && usesPortOf(slices.Collect(maps.Values(addresses)), l.GetAddress())
			if conflicts {
				handover.Close(l.GetFd())
			}
			return conflicts
		})
		err = h.inheritCluster(state.GetCluster())
	})
	return inherited, err
}

// InheritsCompression reports whether any inherited connection has negotiated compression.
func (h *Handover) InheritsCompression() (compressed bool) {
	h.process.withState(func(state *handoverv1.Process) {
		compressed = slices.ContainsFunc(state.GetSockets(), (*handoverv1.Socket).GetDeflate)
		for _, trunk := range state.GetHomeTrunks() {
			compressed = compressed || slices.ContainsFunc(trunk.GetLines(), func(l *handoverv1.Line) bool { return l.GetGuest().GetDeflate() })
		}
	})
	return compressed
}

// inheritCluster makes the node continue the process that exported the given state. It must
// be called before the components are opened.
func (h *Handover) inheritCluster(state []byte) error {
	inherited := new(pausev1.State)
	if err := proto.Unmarshal(state, inherited); err != nil {
		return fmt.Errorf("node: cannot decode the cluster state of the previous process: %w", err)
	}
	h.inherited, h.inheritedAt, h.startedAt = inherited, time.Now(), time.UnixMilli(inherited.GetStartedMs())
	return nil
}

// PrepareRollback must be deferred by the node's Run method. If the node stops before it has adopted its inherited
// connections, PrepareRollback updates their state for the previous binary, and turns a panic into
// an error. The second argument returns nil if the fabric has not been opened.
func (h *Handover) PrepareRollback(err *error, opened func() *fabric.Fabric) {
	waiting := false
	h.process.withState(func(state *handoverv1.Process) { waiting = state != nil && h.departure == nil })
	if !waiting {
		return
	}
	if reason := recover(); reason != nil {
		h.env.Log.Error("panic while starting after an upgrade", "err", reason, "stack", string(debug.Stack()))
		*err = fmt.Errorf("node: panic: %v", reason)
	}
	// Backends may have added messages to memory streams in the meantime.
	if f := opened(); f != nil && len(h.inherited.GetServer().GetStreams()) == len(f.Export().GetStreams()) {
		h.inherited.Server = f.Export()
	}
	if cluster, err := proto.Marshal(h.inherited); err == nil { // otherwise the inherited state is still the best one
		h.process.withState(func(state *handoverv1.Process) { state.Cluster = cluster })
	}
}
