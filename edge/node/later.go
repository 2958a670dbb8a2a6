package node

import (
	"sync/atomic"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/cluster/feed"
	"hawser/cluster/health"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/edge/node/adminserver"
	"hawser/edge/node/appserver"
	"hawser/edge/node/certs"
	"hawser/edge/node/clustering"
	"hawser/edge/node/directory"
	"hawser/edge/node/messaging"
	"hawser/edge/node/tenancy"
	"hawser/edge/node/webhooks"
	"hawser/edge/transport"
)

// later holds the components that an earlier component calls back into. These are the only
// dependencies whose order the compiler does not check. Each pointer is nil until its component is open.
//
// Each pointer closes a cycle, which its comment names. Add one only if no order avoids the cycle.
type later struct {
	// NATS is configured with the usage meter and the regions, and both send through it. A failed
	// upgrade also saves its memory streams for the rollback.
	broker atomic.Pointer[messaging.Broker]
	// The member joins the cluster over NATS. The broker, the usage meter and the regions precede it, and
	// read the list of nodes.
	member atomic.Pointer[membership.Member]
	// The member fetches the tenants. Token verification, the protocols and NATS precede it, and must know
	// whether the copy is complete. The regions read its position.
	tenantCopy atomic.Pointer[tenancy.Copy]
	// The regions configure presence, and notify it when they start or stop sharing a tenant.
	presence atomic.Pointer[presence.Service]
	// The actors are built from the broker, placement, filters and hooks, the usage meter and the regions.
	// These components deliver to the connections or inspect them.
	system atomic.Pointer[actors.System]
	// The directory needs the member, which has it fetch the access lists on entering the cluster.
	directory atomic.Pointer[directory.Directory]
	// The directory reports the webhooks to the console. They must follow "tenants", which needs the
	// directory, so that a change to a tenant is enforced before it reaches the tenant's webhooks.
	webhooks atomic.Pointer[webhooks.Webhooks]
	// The directory also reports the replicas, which include the stream of the webhooks.
	replicas atomic.Pointer[messaging.Replicas]
	// ACME needs the node's readiness, and a node is not ready without its certificate.
	certificates atomic.Pointer[certs.Edge]
	// The application API publishes through NATS, and the NATS port checks the API's keys.
	app atomic.Pointer[appserver.Server]
	// The client port is built from placement and the balancers, which read its sockets and relays.
	edge atomic.Pointer[transport.Server]
	// Control starts the heartbeats, which carry the reports of "tenants" and "certificates". Both read
	// the heartbeats of the other nodes.
	control atomic.Pointer[clustering.Control]
	// The admin API collects the operations of all components. The regions send its summary to other regions.
	admin atomic.Pointer[adminserver.Server]
}

// fabric returns nil until the broker is open.
func (l *later) fabric() *fabric.Fabric {
	if broker := l.broker.Load(); broker != nil {
		return broker.Fabric()
	}
	return nil
}

// These methods may be called before their component is open.

func (l *later) isLoading() bool        { return l.tenantCopy.Load().IsLoading() }
func (l *later) fleet() []health.Status { return l.control.Load().Fleet() }

// These methods must not be called before their component is open.

func (l *later) tenantFeed() *feed.Feed              { return l.tenantCopy.Load().Feed() }
func (l *later) privateClaims(session string) []byte { return l.system.Load().PrivateClaims(session) }
func (l *later) certificateErr() error               { return l.certificates.Load().Ready() }
