package messaging

import (
	"context"
	"slices"
	"sync"
	"time"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/core"
	"hawser/cluster/health"
	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	"hawser/edge/node/component"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const (
	// maxProbedCores excludes a large full mesh, in which the number of probes would grow with the square of its size.
	maxProbedCores = 7
	// A verdict is repeated every verdictInterval, and expires after verdictLife.
	verdictInterval, verdictLife = 2 * time.Second, 8 * time.Second
)

// slowCall tells a node which core node is slow. It uses the peer port, because the NATS messages to that node
// and to its client nodes may be far behind.
var slowCall = nodecall.JSON[health.SlowCore, struct{}]("/nats/slow")

// SlowCoresDeps holds the dependencies of SlowCores.
type SlowCoresDeps struct {
	Fabric *fabric.Fabric
	Member *membership.Member
	// IsOverloadShared reports whether the leader has found that many nodes are late.
	IsOverloadShared func() bool
}

// SlowCores finds a core node that is slow while the others are healthy, and keeps the client nodes away from it.
// Roles takes its leader roles away. See "Slow core nodes" in cluster/fabric/DESIGN.md.
type SlowCores struct {
	// Immutable after NewSlowCores.
	env    component.Env
	deps   SlowCoresDeps
	prober *lagProber

	mu      sync.Mutex
	verdict health.SlowCore // guarded by mu
	expires time.Time       // guarded by mu
}

var (
	_ component.Runner          = (*SlowCores)(nil)
	_ component.TroubleReporter = (*SlowCores)(nil)
)

type slowCoreStats struct {
	// 1 while this core node leaves its work to the other core nodes because it is slow or was slow recently.
	StandsAside bool `metric:"hawser_fabric_core_slow"`
}

// NewSlowCores returns the component, which accepts the verdicts of other nodes from now on.
func NewSlowCores(env component.Env, deps SlowCoresDeps) *SlowCores {
	sc := &SlowCores{env: env, deps: deps}
	sc.prober = &lagProber{node: env.Node, fabric: deps.Fabric, cores: sc.probedCores, ping: sc.ping, start: time.Now()}
	deps.Member.HandleCalls(slowCall.Name, func(data []byte) ([]byte, error) {
		return slowCall.Serve(data, func(v health.SlowCore) (struct{}, error) {
			sc.adopt(v)
			return struct{}{}, nil
		})
	})
	metrics.Register(env.Registry, func() slowCoreStats { return slowCoreStats{sc.current().Node == env.Node} })
	return sc
}

// Run implements component.Runner.
func (sc *SlowCores) Run(ctx context.Context) {
	component.RunAll(ctx, sc.prober.run, sc.verdictLoop)
}

// Troubles implements component.TroubleReporter.
func (sc *SlowCores) Troubles(time.Time) []*clusterv1.Trouble {
	v := sc.current()
	if v.Node == "" || sc.probedCores() == nil {
		return nil
	}
	return []*clusterv1.Trouble{{What: checkup.DescribeSlowCore(v), Runbook: checkup.SlowCoreRunbook}}
}

// probedCores returns the IDs of the core nodes, or nil unless this node is one of a suitable number of them.
func (sc *SlowCores) probedCores() (ids []string) {
	for _, n := range ring.CoreNodes(sc.deps.Member.View().State) {
		ids = append(ids, n.GetId())
	}
	if len(ids) < 3 || len(ids) > maxProbedCores || !slices.Contains(ids, sc.env.Node) {
		return nil
	}
	return ids
}

// ping implements lagProber.ping. The peer port limits how long it takes.
func (sc *SlowCores) ping(ctx context.Context, node string) (time.Duration, error) {
	_, trip, err := sc.deps.Member.Port.Probe(ctx, node, sc.deps.Member.View().Node(node).GetPeerAddr())
	return trip, err
}

// verdictLoop passes this node's verdict on to the other nodes.
func (sc *SlowCores) verdictLoop(ctx context.Context) {
	var (
		calls   sync.WaitGroup
		calling sync.Map // the nodes with a call in progress; further handshakes would clog a slow link
		sent    health.SlowCore
		sentAt  time.Time
	)
	defer calls.Wait()
	for range ticks.Each(ctx, 2*ticks.Step) {
		sc.avoidEvictedCore()
		v := sc.prober.findSlowCore(sc.deps.IsOverloadShared())
		if v.Node == "" || !sc.adopt(v) || v.Node == sc.env.Node { // a slow node's view of itself may be outdated
			continue
		}
		if reasonOf(v) == reasonOf(sent) && time.Since(sentAt) < verdictInterval {
			continue
		}
		sent, sentAt = v, time.Now()
		for _, node := range runningOthers(sc.deps.Member, sc.env.Node) {
			if v.IsSilent && node == v.Node {
				continue
			}
			if _, isBusy := calling.LoadOrStore(node, true); isBusy {
				continue
			}
			calls.Go(func() {
				defer calling.Delete(node)
				ctx, cancel := context.WithTimeout(ctx, verdictLife)
				defer cancel()
				_, _ = slowCall.Call(ctx, sc.deps.Member.CallPeer, node, v) // the next round repeats a failed call
			})
		}
	}
}

// avoidEvictedCore treats the core node in use as silent if the voters have evicted it. On a congested link, a few
// late responses can keep the core nodes from reaching either verdict.
func (sc *SlowCores) avoidEvictedCore() {
	node := sc.deps.Fabric.Role().CoreInUse()
	if sc.deps.Member.View().Node(node).GetState() == clusterv1.NodeState_NODE_STATE_DOWN && sc.current().Node == "" {
		sc.adopt(health.SlowCore{Node: node, IsSilent: true})
	}
}

func reasonOf(v health.SlowCore) core.Reason {
	switch {
	case v.IsSilent:
		return core.IsSilent
	case v.Delay > 0:
		return core.IsSlow
	}
	return core.WasSlow
}

// adopt puts a verdict into effect. It returns false while another core node stands aside.
func (sc *SlowCores) adopt(v health.SlowCore) bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	isActive := time.Now().Before(sc.expires) && !sc.verdict.IsSilent
	isAnother, hasReturned := isActive && v.Node != sc.verdict.Node, v.IsSilent && v.Node == sc.env.Node
	if isAnother || hasReturned {
		return false
	}
	if !isActive && v.Delay > 0 {
		sc.env.Log.Warn("a core node is slow, so the other core nodes take over its streams and client nodes",
			"node", sc.env.Node, "core", v.Node, "delay", v.Delay.Round(time.Millisecond))
	}
	sc.verdict, sc.expires = v, time.Now().Add(verdictLife)
	sc.deps.Fabric.Role().Avoid(v.Node, reasonOf(v), sc.expires)
	return true
}

// current returns the core node that stands aside because it is or was slow, or the zero value.
func (sc *SlowCores) current() health.SlowCore {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.verdict.IsSilent || !time.Now().Before(sc.expires) {
		return health.SlowCore{}
	}
	return sc.verdict
}

// verdictOn returns the fault that the core nodes have found on a node, or 0.
func (sc *SlowCores) verdictOn(node string) fault {
	switch v := sc.current(); {
	case v.Node != node:
		return 0
	case v.Delay > 0:
		return slow
	}
	return wasSlow
}

// suspicionOf returns the fault that this node alone has found on another core node, or 0. There is no verdict while a
// link between the other core nodes is broken.
func (sc *SlowCores) suspicionOf(node string) fault {
	if sc.prober.isStalling(node) {
		return stalling
	}
	return 0
}

// runningOthers returns the IDs of the other nodes that have not left the cluster. It includes evicted nodes, because
// a slow core node may have caused their eviction.
func runningOthers(member *membership.Member, self string) (ids []string) {
	for _, n := range member.View().State.GetNodes() {
		if n.GetId() != self && n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}
