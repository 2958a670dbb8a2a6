package check

// Invariants holds every property that the simulator checks, in the order used in reports.
// The IDs must never change, because scenarios and saved reports refer to them. The
// descriptions give the deadlines for the default configuration. See the package comment
// for how the deadlines are computed.
var Invariants = []Invariant{
	{"I1", "acked publications arrive", "P1", "An acknowledged publication reaches every client that was subscribed at the time, unless that client is notified of a gap.", newLost},
	{"I2", "no silent gap", "P1", "On a channel with history, a client never skips a publication unless it is first notified of a gap.", newSilent},
	{"I3", "consistent order", "P1", "Clients receive publications in order, and each position identifies exactly one publication. If publication A is acknowledged before publication B is sent, A is ordered before B.", newOrder},
	{"I4", "no duplicates", "P1", "A client never delivers the same publication to its application twice, and a client's publication is never stored twice. On a channel without history, a new connection can repeat a publication, but only after the client has been notified of a gap.", newDuplicates},
	{"I5", "one owner per session", "P2", "A client stops receiving new publications within 5 s after another client takes over its session. A node closes a connection within 15 s after a newer connection takes over the session.", newOwner},
	{"I6", "ring versions are consistent", "P2", "A node never reverts to an older ring version. Nodes with the same version report the same ring hash, and each Raft term has at most one leader.", inEachRegion(newRing)},
	{"I7", "every connection is accounted for", "P3", "On each node, the number of connections ever opened equals the number closed plus the number still open. The journal records the opening and closing of every connection exactly once, even if the connection's node died. Each recorded close includes a valid cause.", newAccounts},
	{"I8", "close codes are accurate", "P3", "Every close code and cause is defined by the protocol, and none indicates an internal error. A well-behaved client is never instructed to stop reconnecting unless an administrator ended its session.", newCodes},
	{"I9", "admin operations are linearizable", "P2", "The ring version in an admin response is at least as new as every version returned before the request was sent. No two changes create the same ring version.", newAdmin},
	{"I10", "tenants are isolated", "", "A publication is delivered only to subscribers of its own tenant and channel.", newTenants},
	{"I11", "queues are bounded", "P7", "Every queue has a size limit and stays within it.", newQueues},
	{"I12", "no panics or unexpected exits", "", "No node panics, and no process exits with an error that the scenario did not cause.", newPanics},
	{"I13", "no healthy node is evicted", "P9", "A node that has been running without faults for 30 s is never evicted. In any 30 s period, at most two nodes or a third of the cluster (whichever is greater) are evicted.", inEachRegion(newEvictions)},
	{"I14", "maintenance is invisible", "P4", "Planned work, such as a drain, deploy or ring change, never disconnects a client or leaves it without a socket for 5 s. This invariant is checked only if no fault occurred in the last minute.", newPlanned},
	{"I15", "readiness reflects delivery", "P6", "A node that cannot reach NATS reports the outage to load balancers and clients within 7 s.", newDelivering},
	{"I16", "no false gaps", "P1", "On a channel with history, a client that has not missed any publications is never notified of a gap, unless the history was purged.", newNeedless},
	{"I17", "relays are temporary", "P2", "One minute after the last change to the cluster, almost no clients are still relayed through another node. The limit is 2% of the connected clients plus one client. This invariant is not checked if the nodes have different weights.", newRelayed},
	{"I18", "a position identifies one map", "P14", "All clients that are at the same position of a state channel have the same keys and values, and so does the stream. A client's position never moves backward within an epoch.", newSameKeys},
	{"I19", "updates are applied once", "P14", "A confirmed update is in the state from its position onward, unless the stream is deleted. No update is applied twice or in part, and a rejected update is never applied. No two conditional updates succeed from the same state.", newUpdates},
	{"I20", "answers only grow", "P14", "A streamed answer is always a prefix of the text that its backend sent, and includes every confirmed append. It never shrinks, does not change after it has ended, and is complete if it is done.", newAnswers},
	{"I21", "ephemeral keys survive moves", "P14", "An ephemeral key is not deleted while its session is connected, even if the session moves to another node. This invariant is checked only if no fault occurred in the last 75 s.", newEphemeral},
	{"I22", "regions are independent", "P17", "During a partition or the loss of a region, the nodes of every running region stay ready, are not evicted and keep their clients. Their clients that use only local channels are not notified of a gap or a degraded node. This invariant is checked only if no other kind of fault occurred in the last minute.", newIndependent},
	{"I23", "an unreachable home is reported", "P17", "Within 7 s after a partition or the loss of a region, clients are notified if their node cannot reach the home of their channels. Clients that reconnect during the outage are notified too. At the end of the run, the notice has been withdrawn.", newTold},
	{"I24", "subscribed means subscribed", "P15", "On a channel without history, a publication that is sent after a client has subscribed, " +
		"and that any node of the same region confirms, reaches that client. The client is exempt if it is disconnected, unsubscribed, told of the gap of a move " +
		"or notified of a degraded node within 15 s. On a channel with history, I1 applies.", newSubscribed},
	{"I25", "only deliverable publications are confirmed", "P15", "I24 holds for the publications that a node confirms in the first 30 s after it restarts or joins. " +
		"If a node has been cut off from NATS for 7 s, or is not ready because of a broken link, the publications that it confirms " +
		"must reach the clients of ready nodes even if those clients are notified of a degraded node.", newConfirming},
	{"I26", "a broken link is a failure", "P15", "While the link between two embedded NATS servers is cut, a client that misses a publication from the other end " +
		"is notified, moved or disconnected within 15 s. If one link is the only fault in a cluster of three or more nodes, " +
		"a majority of the nodes stays ready.", newBrokenLinks},
	{"L1", "the ring converges", "P2", "Within 5 s after the last fault, all nodes have installed the latest ring version and the cluster has a leader. The 5 s deadline also applies whenever the ring later changes or the cluster loses its leader.", inEachRegion(newConverges)},
	{"L2", "clients reconnect", "P1", "Within 45 s after the last fault, every active client is connected and has received everything published before the fault ended.", newReconnects},
	{"L4", "half-open sockets are closed", "P8", "Once all faults have ended, a node closes a connection within 42 s after its client disappears.", newHalfOpen},
	{"L5", "nodes become ready", "P6", "Every node is ready within 30 s after the last fault ends or the node starts, whichever is later.", newReadiness},
	{"L6", "drains finish in time", "P4", "A node that is asked to stop exits within 40 s. All clients leave a draining node within 40 s.", newDrains},
	{"L7", "state converges", "P14", "At the end of the run, every connected client has the position and the map that the simulator reads from the stream. Updates stop when the last fault ends. This invariant requires a settle period of at least 75 s.", newConvergedKeys},
	{"L8", "keys expire", "P14", "At the end of the run, a state channel has no key with a TTL, no ephemeral key of a session that ended more than 75 s ago, and no key that is still streaming. This invariant requires a settle period of at least 75 s.", newExpiry},
	{"L9", "clients fail over and return", "P17", "Within 60 s after the loss of a region, that region's clients are connected to another region if they use shared channels. If the settle period is at least 4 minutes, they have returned by the end of the run.", newFailover},
	{"R1", "no resource leaks", "P8", "The cluster does not hold more of any resource at the end of the run than it did at the start.", newLeaks},
}
