package host

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/checkup"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// probeInterval is the normal time between probes. reprobeInterval is the delay before
	// a failed probe is repeated to confirm the failure.
	probeInterval   = 5 * time.Second
	reprobeInterval = 500 * time.Millisecond
	// failedRounds is the number of consecutive rounds of probes that must fail before a
	// port is reported as unreachable.
	failedRounds = 2
	// probers is the number of other nodes that probe each port. One successful probe is
	// enough, so that a fault on one of the probing nodes does not make the port look
	// unreachable.
	probers = 2
	// arrivalsValid is how long an incoming connection counts as evidence that the firewall
	// lets the intended clients through.
	arrivalsValid = 5 * time.Minute
)

// Port is a listener of this node that other nodes probe.
type Port struct {
	Key      string // configuration key, such as edge.listen; the same on all nodes
	Name     string // display name, such as "client port"
	Address  netip.AddrPort
	Arrivals func() uint64 // connections accepted since the node started, excluding probes

	// Owned by Ports.Run.
	failures    int // number of consecutive rounds of probes that failed
	arrivals    uint64
	lastArrival time.Time // time of the last incoming connection since probes began to fail, or zero
	wasReached  bool
	condition   *conditions.Condition

	reachable atomic.Bool
	trouble   atomic.Pointer[clusterv1.Trouble]
}

// Ports asks other nodes to connect to this node's listeners, in order to detect firewall
// or routing problems. It also runs probes on behalf of other nodes (see Serve). Set the
// exported fields before use.
type Ports struct {
	Self    string
	Ports   []*Port
	Nodes   func() []*clusterv1.Node // cluster members, sorted by ID
	Request func(ctx context.Context, subject string, request []byte) ([]byte, error)
	Log     *conditions.Log

	requests chan probeRequest // probe requests from other nodes, queued by Serve; never closed
	once     sync.Once         // creates the requests channel
}

// ProbeSubject returns the NATS subject on which a node receives requests to probe a port
// (ProbeAsk). The result does not include the subject prefix.
func ProbeSubject(node string) string { return "node." + node + ".probe" }

// Run requests probes of this node's ports and runs probes for other nodes, until ctx is
// done.
func (p *Ports) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for range maxPortProbes {
		running.Go(func() { p.probeLoop(ctx) })
	}
	for _, port := range p.Ports {
		port.condition = p.Log.New(conditions.Kind{Began: "other nodes cannot connect to one of this node's ports"}, "node", p.Self, "key", port.Key)
		running.Go(func() {
			for wait := probeInterval; ticks.Sleep(ctx, wait); {
				p.check(ctx, port, time.Now())
				if wait = probeInterval; port.failures > 0 && port.failures < failedRounds {
					wait = reprobeInterval
				}
			}
		})
	}
}

// Troubles returns a problem report for each port that is unreachable or whose state is
// unknown.
func (p *Ports) Troubles() (all []*clusterv1.Trouble) {
	for _, port := range p.Ports {
		if t := port.trouble.Load(); t != nil {
			all = append(all, t)
		}
	}
	return all
}

// check runs one round of probes.
func (p *Ports) check(ctx context.Context, port *Port, now time.Time) {
	trouble := port.evaluateRound(p.requestProbes(ctx, port), now)
	port.trouble.Store(trouble)
	var err error
	if trouble != nil && trouble.GetRunbook() != checkup.UnsureRunbook {
		err = errors.New(trouble.GetWhat())
	}
	port.condition.Report(err)
}

// probeResult is the response from one node that was asked to probe a port.
type probeResult struct {
	node string
	*clusterv1.ProbeAnswer
}

// requestProbes asks other nodes to probe the given port and returns their responses. It
// picks the active nodes that come after this node in ID order. Nodes that run an older
// release do not respond.
func (p *Ports) requestProbes(ctx context.Context, port *Port) []probeResult {
	nodes := p.Nodes()
	self := slices.IndexFunc(nodes, func(n *clusterv1.Node) bool { return n.GetId() == p.Self })
	if self < 0 || nodes[self].GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
		return nil // a draining node closes its listeners
	}
	others := slices.DeleteFunc(slices.Concat(nodes[self+1:], nodes[:self]), func(n *clusterv1.Node) bool {
		return n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE
	})
	request, err := proto.Marshal(&clusterv1.ProbeAsk{Node: p.Self, Key: port.Key, Address: port.Address.String()})
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*connectTimeout)
	defer cancel()
	results := make([]probeResult, min(probers, len(others)))
	var asking sync.WaitGroup
	for i := range results {
		asking.Go(func() {
			answer := new(clusterv1.ProbeAnswer)
			if data, err := p.Request(ctx, ProbeSubject(others[i].GetId()), request); err == nil && proto.Unmarshal(data, answer) == nil {
				results[i] = probeResult{others[i].GetId(), answer}
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(results, func(r probeResult) bool { return r.ProbeAnswer == nil })
}

// evaluateRound returns the problem that a round of probes indicates, or nil. A failed
// probe does not necessarily indicate a problem, because a firewall may allow connections
// only from the load balancer or the backends.
func (port *Port) evaluateRound(results []probeResult, now time.Time) *clusterv1.Trouble {
	var failed []string
	var reason string
	reached, othersReachable := false, false
	for _, r := range results {
		reached = reached || r.GetConnected()
		if r.GetError() != "" {
			failed, reason, othersReachable = append(failed, r.node), r.GetError(), othersReachable || r.GetOwnReachable()
		}
	}
	port.reachable.Store(reached)
	if reached || len(failed) == 0 {
		port.failures, port.lastArrival, port.wasReached = 0, time.Time{}, port.wasReached || reached
		if reached || len(results) == 0 || port.Address.Addr().IsLoopback() {
			return nil
		}
		return &clusterv1.Trouble{Runbook: checkup.UnsureRunbook,
			What: fmt.Sprintf("the node's %s was not probed, because the node does not advertise the address %s, which is set in %s", port.Name, port.Address.Addr(), port.Key)}
	}
	arrivals := port.Arrivals()
	if port.failures > 0 && arrivals != port.arrivals {
		port.lastArrival = now
	}
	port.arrivals = arrivals
	if port.failures++; port.failures < failedRounds || now.Sub(port.lastArrival) < arrivalsValid {
		return nil
	}
	text := fmt.Sprintf("the node's %s (%s) is unreachable from %s: %s", port.Name, port.Key, strings.Join(failed, " and "), reason)
	if port.lastArrival.IsZero() && (port.wasReached || othersReachable) {
		return &clusterv1.Trouble{What: text, Runbook: "a-port-is-unreachable"}
	}
	return &clusterv1.Trouble{What: text + "; the port has not received any connections recently, but this may be harmless if a firewall intentionally blocks other nodes", Runbook: checkup.UnsureRunbook}
}
