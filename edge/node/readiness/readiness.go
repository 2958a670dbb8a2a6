package readiness

import (
	"context"
	"errors"
	"net/http"
	"time"

	"hawser/actors"
	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/feed"
	"hawser/cluster/membership"
	"hawser/cluster/rollout"
	"hawser/edge/node/component"
	"hawser/edge/node/messaging"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps holds the dependencies of a Checker.
type Deps struct {
	Web        *http.Client // client for the admin endpoints of other nodes
	Member     *membership.Member
	Leader     *membership.Leader
	Broker     *messaging.Broker
	TenantFeed *feed.Feed
	Journal    *journal.Journal // nil if the journal is disabled
	System     *actors.System
	DrainErr   func() error
	DiskErr    func() error
	// SettingsErr returns an error while the node may not have the stored settings.
	SettingsErr func() error
	// CertificateErr returns an error while the client port has no certificate.
	CertificateErr func() error
	// IsSettling reports whether a failed health check must be ignored after an in-place upgrade.
	IsSettling func(now time.Time, failure error) bool
	// SettlesBy limits how long /readyz waits for the node to become ready after an in-place upgrade.
	SettlesBy time.Time
	// PodRevision is empty unless the node runs in a pod of a Kubernetes StatefulSet.
	PodRevision string
}

// Checker combines the health of the components.
type Checker struct {
	env     component.Env
	deps    Deps
	rollout *rollout.Gate // nil unless the node runs in a pod
}

var (
	_ component.Runner            = (*Checker)(nil)
	_ component.ServingRunner     = (*Checker)(nil)
	_ component.HeartbeatReporter = (*Checker)(nil)
	_ component.LinkDescriber     = (*Checker)(nil)
	_ component.RouteAdder        = (*Checker)(nil)
)

// New returns a Checker.
func New(env component.Env, deps Deps) *Checker {
	ck := &Checker{env: env, deps: deps}
	if deps.PodRevision != "" {
		ck.rollout = rollout.NewGate(rollout.Deps{
			Self:     env.Node,
			Revision: deps.PodRevision,
			Ready:    ck.Ready,
			Current:  deps.Broker.Fabric().Role().ReplicasCurrent,
			Peers:    ck.rolloutPeers,
			Web:      deps.Web,
			Log:      env.Conditions,
		})
	}
	return ck
}

// ErrStarting is the readiness error of a node that has not started serving.
var ErrStarting = errors.New("node: starting")

// errRecovering is the readiness error that is returned for a short time after message
// delivery recovers, until clients have been notified. See home.Condition.
var errRecovering = errors.New(
	"node: message delivery has recovered, but the node remains degraded for a short time in case the failure recurs",
)

// Ready returns nil if load balancers should send clients to this node. It returns an error
// if the node is draining, cannot deliver messages or is fetching its certificate. The
// result is served at /readyz.
func (ck *Checker) Ready() error {
	if err := ck.deps.DrainErr(); err != nil {
		return err
	}
	if err := ck.DeliveryErr(); err != nil {
		return err
	}
	return ck.deps.CertificateErr()
}

// DeliveryErr returns an error that explains why the node cannot deliver messages, or nil
// if delivery works.
func (ck *Checker) DeliveryErr() error {
	if !ck.env.Life.HasStarted() {
		return ErrStarting
	}
	if err := ck.deps.DiskErr(); err != nil { // first, because it can cause an eviction
		return err
	}
	if err := ck.deps.Member.Ready(); err != nil {
		return err
	}
	if err := ck.deps.TenantFeed.Ready(); err != nil {
		return err
	}
	if err := ck.deps.SettingsErr(); err != nil {
		return err
	}
	if err := ck.deps.Broker.Err(); err != nil {
		return err
	}
	if a := ck.deps.Broker.Fabric().Absence(); !a.Serves() && !a.HasServed() {
		return absence.ErrBehind
	}
	if j := ck.deps.Journal; j != nil {
		if err := j.Ready(); err != nil {
			return err
		}
	}
	if err := ck.deps.Member.NATSCheckError(); err != nil {
		return err
	}
	if reason := ck.deps.System.Degraded(); reason != "" && reason != actors.DegradedHistory {
		return errRecovering
	}
	return nil
}

// Run implements component.Runner.
func (ck *Checker) Run(ctx context.Context) {
	if ck.rollout != nil {
		ck.env.Life.Go(func() { ck.rollout.Run(ctx) })
	}
	ck.degradeLoop(ctx)
}

// ReportHeartbeat implements component.HeartbeatReporter. It also reports why the node is not ready,
// so that this problem precedes those of all other components.
func (ck *Checker) ReportHeartbeat(h *membership.HeartbeatStats) {
	err := ck.DeliveryErr()
	h.Ready = err == nil
	if err != nil {
		h.Troubles = append(h.Troubles, &clusterv1.Trouble{
			What:    "the node is not ready: " + err.Error(),
			Runbook: "a-node-is-not-ready",
		})
	}
}

// DescribeLinks implements component.LinkDescriber.
func (ck *Checker) DescribeLinks(a *clusterv1.LinksAnswer) {
	if err := ck.DeliveryErr(); err != nil {
		a.Trouble = err.Error()
	}
}
