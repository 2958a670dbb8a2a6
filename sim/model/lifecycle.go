package model

import (
	"time"

	"hawser/cluster/home"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/event"
)

// NATS connection timeouts, as configured by cluster/fabric.
const (
	reconnectWait   = 250 * time.Millisecond
	reconnectJitter = 750 * time.Millisecond
	natsPing        = 5 * time.Second
	natsPings       = 2 // maximum number of unanswered pings
	canaryTimeout   = 3 * time.Second
)

// connectNATS connects the node to NATS, retrying until it succeeds.
func (n *member) connectNATS() {
	w := n.w
	if !w.bus.isUp() || !w.network.canReach(n.host, w.bus.host) {
		w.scheduleAfter(reconnectWait+w.network.upTo(reconnectJitter), n.life, n.connectNATS)
		return
	}
	trip := w.network.delay(w.network.path(n.host, w.bus.host)) + w.network.delay(w.network.path(w.bus.host, n.host))
	w.scheduleAfter(trip, n.life, func() {
		if !w.bus.isUp() {
			n.connectNATS()
			return
		}
		n.link = w.bus.connect(n)
		n.fabric.Connect()
		w.journal.newNodeJournal(n).catchUp()
		n.wakeFabric()
		n.startHealthChecks()
		n.ping(n.link, 0)
	})
}

// ping periodically checks the NATS connection to detect when the connection is dead.
func (n *member) ping(l *link, missed int) {
	n.w.scheduleAfter(natsPing, l.life, func() {
		switch {
		case !l.up.isStalled() && !l.down.isStalled():
			missed = 0
		case missed == natsPings:
			n.linkLost(l)
			return
		default:
			missed++
		}
		n.ping(l, missed)
	})
}

// linkLost is called when the node's NATS connection fails.
func (n *member) linkLost(l *link) {
	if n.link != l {
		return
	}
	n.w.bus.drop(l)
	n.link = nil
	n.fabric.Disconnect()
	n.wakeFabric()
	n.startHealthChecks()
	n.w.scheduleAfter(reconnectWait+n.w.network.upTo(reconnectJitter), n.life, n.connectNATS)
}

// isConnected reports whether the node's NATS connection currently works in both
// directions.
func (n *member) isConnected() bool {
	return n.up && n.link != nil && !n.link.up.isStalled() && !n.link.down.isStalled()
}

// register adds the node's current process to the ring, retrying until the registration
// succeeds.
func (n *member) register() {
	start, zone := n.start, ""
	if zones := n.w.scenario.Zones; len(zones) > 0 {
		zone = zones[(n.number-1)%len(zones)]
	}
	c := membership.Registration("", &clusterv1.Node{
		Id: n.id, Incarnation: start, PublicUrl: "ws://" + n.id, PeerAddr: n.id + ":8070", AdminUrl: "http://" + n.id + ":8090", Zone: zone,
		Weight: uint32(n.w.cfg.Cluster.Weight), VoterEligible: true, CommandSet: ring.CommandSet}, "") // tier S0 does not simulate disks, so incarnation numbers never repeat
	n.w.group.propose(n, c, func(r *clusterv1.Result, err error) {
		switch {
		case n.start != start:
		case err == nil && ring.IsDone(r):
			n.registered = true
			n.w.journal.closeOrphans(n.id, start-1)
			n.startHealthChecks()
		default:
			n.w.scheduleAfter(membership.RetryEvery, n.life, n.register)
		}
	})
}

// isEvicted reports whether the ring marks the node's current process as down.
func (n *member) isEvicted() bool { return membership.IsDown(n.view.Node(n.id), n.start) }

// rejoinAfterEviction registers an evicted node again. It also restores the journal records
// of the node's connections, which stayed open during the eviction.
func (n *member) rejoinAfterEviction() {
	if !n.registered {
		return
	}
	const rejoin = time.Second
	n.registered = false
	n.startHealthChecks()
	n.w.scheduleAfter(rejoin, n.life, func() {
		n.start++
		n.register()
		n.w.scheduleAfter(home.RestoreAfter, n.life, n.system.RestoreJournal)
	})
}

// healthState holds the state of the health checks that a node runs on itself.
type healthState struct {
	checking bool
	canary   time.Duration  // when the NATS connection last worked
	polled   time.Duration  // when the ring was last requested from a voter
	now      home.Condition // health status most recently sent to clients
	reported bool           // a Ready event has been emitted
	ready    bool
}

// degradeEvery is the health check interval. It matches the interval in edge/node.
const degradeEvery = 200 * time.Millisecond

// startHealthChecks runs health checks until the node is healthy. It must be called after
// any change that can make the node unhealthy.
func (n *member) startHealthChecks() {
	if n.life != nil && !n.status.checking && n.up {
		n.status.checking = true
		n.w.scheduleAfter(0, n.life, n.checkHealth)
	}
	if !n.up {
		n.w.balancer.scheduleCheck()
	}
}

func (n *member) checkHealth() {
	ill, now := &n.status, n.w.now
	if n.isConnected() {
		ill.canary = now
	} else if now-ill.polled >= pollEvery {
		ill.polled = now
		n.pollRing()
	}
	before := ill.now.Reason
	ill.now = ill.now.Update(n.w.time(), n.canaryOK(), n.isEvicted())
	if !n.canaryOK() || n.isEvicted() {
		n.startEvacuation()
	}
	if reason := ill.now.Reason; reason != before {
		n.system.SetDegraded(reason != "", reason)
	}
	n.emitReadiness()
	if ill.ready && n.isConnected() {
		ill.checking = false
		return
	}
	n.w.scheduleAfter(degradeEvery, n.life, n.checkHealth)
}

// canaryOK reports whether the node's canary has returned in time. The canary is a test
// message that the node sends to itself through NATS. The model tracks the canary only
// while health checks are running. At other times, canaryOK returns true for any node that
// is connected to NATS.
func (n *member) canaryOK() bool {
	return n.link != nil && (!n.status.checking || n.w.now-n.status.canary <= canaryTimeout)
}

// pollEvery is how often a node polls for the placement ring while it is disconnected from
// NATS.
const pollEvery = time.Second

// pollRing requests the ring from a voter's peer port while NATS is unavailable.
func (n *member) pollRing() {
	net := n.w.network
	for _, v := range n.w.group.voters {
		if v == n || !v.isAwake() || !net.canReach(n.host, v.host) {
			continue
		}
		trip := net.delay(net.path(n.host, v.host)) + net.delay(net.path(v.host, n.host))
		n.w.scheduleAfter(trip, n.life, func() { n.updateView(v.view) })
		return
	}
}

// emitReadiness emits an event if the node's /readyz status has changed.
func (n *member) emitReadiness() {
	why := ""
	switch {
	case n.stopping:
		why = "draining"
	case !n.registered:
		why = "not in the cluster"
	case n.status.now.Reason != "":
		why = n.status.now.Reason
	}
	if n.status.reported && n.status.ready == (why == "") {
		return
	}
	n.status.reported, n.status.ready = true, why == ""
	n.w.emit(event.Event{Kind: event.Ready, Node: n.id, OK: why == "", Text: why})
	n.w.balancer.scheduleCheck()
}

// connectivityChanged is called whenever the reachability between hosts changes.
func (w *world) connectivityChanged() {
	w.lastChange = w.now
	w.network.releaseStalledPipes()
	w.group.checkLeader()
	for _, n := range w.nodes {
		n.startHealthChecks()
	}
}
