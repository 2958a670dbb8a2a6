// Package presence tracks which sessions are subscribed to each channel, and how many
// sessions each user has, across all nodes of a cluster.
//
// # Terms
//
//   - A key identifies a channel or a user within a tenant. Its owner is the node that the
//     placement ring assigns to it.
//   - A claim is a node's report that a locally connected session belongs to a key. It
//     is unrelated to the claims in a user's token, which this package calls public claims.
//   - A claim is lost if its connection or node ends unexpectedly. A lost claim stays valid
//     for a grace period, during which the session may reconnect to any node.
//   - A roll is the owner's list of the sessions under a key. Each session in it is a
//     member.
//   - A watch is a node's subscription to the joins and leaves of a channel. The node keeps
//     a copy of the roll in its mirror. A subscriber receives its reply once the watch is in
//     effect. See watch.go.
//   - A user list is derived from a mirror and has one member for each user. See Service.Users.
//   - A poll makes all nodes send their pending claims to one owner, before it responds to a backend. See current.go.
//   - A checksum summarizes a set by its size and the sum of its entries' hashes.
//   - A new owner has settled once it has received the claims of every node.
//
// # Repairing lost messages
//
// A node first sends all of its claims and watches to their owners. After that, it sends
// only changes. Every message includes the checksum that should result from applying the
// message. If the checksums differ, the owner requests a full resend. Owners update mirrors
// in the same way. The protocol therefore tolerates the loss of any message and normally
// repairs a difference within a second. When the ring changes, nodes send their full state
// to the new owners, and each previous owner transfers its rolls, so that the new owners also
// know the members that are in their grace period. A transfer is not covered by a checksum.
//
// An owner repeats the checksum of a changed roll for about 30 seconds. If a node has received
// nothing from an owner for that long, it renews its watches when messages arrive again.
//
// Member data has its own sum in each checksum. The sum is 0 if no member has data, which is
// also the value that older nodes imply by omitting it.
//
// # Regions
//
// A shared channel has one owner in each region. A node learns the ring of each linked region, and
// sends its claims for a shared channel to the channel's owner in every region. See regions.go.
//
// # Handover
//
// When a node replaces its process, the claims and the mirror are carried over, so neither the
// owners nor the clients see a change. See Service.Suspend and Service.Resume.
//
// # Goroutines
//
// Each Service runs Service.loop in one goroutine, and Close waits for it to exit. The
// goroutine owns the registry, the pending requests and the current ring. It does not hold
// the mutex when it calls the Sink, because the Sink may block.
//
// Enter, Leave, PrepareWatch, Watch, Unwatch, Members, Users, Observe and Stats are safe for
// concurrent use. A single mutex guards the local claims and the mirror. The Gossip listeners only
// add messages to a queue.
//
// # Queues and limits
//
//	queue                  limit               when full
//	incoming messages      maxInbound          new messages are dropped and repaired later; Stats.Dropped
//	messages from regions  the link's queue    as for incoming messages; counted by the link
//	changes for a region   maxBacklogClaims    the full state is sent when the link has room
//	Members requests       maxPendingRequests  error 503
//	requests for a poll    maxPollWaiters      the request is repeated without a poll after Config.Batch
//	wait for a first list  watchTimeout        the list is reported as joins when it arrives; Stats.WatchTimeouts
//	members in a response  maxMembers          the list is truncated, but the total is exact
//	changes to one member  1 per 100 ms        later changes replace each other, and the last is sent
//	size of a message      maxPart             the message is split
//
// The number of claims per node is bounded by edge.max_connections × edge.max_channels.
//
// # Non-goals
//
//   - Presence is not stored on disk and does not require a quorum. During a network
//     partition, each side lists only its own sessions.
//   - This package does not authorize clients. Authorization is handled by the actors.
//   - The session limit never delays a new connection. A user's oldest session is ended after the
//     new session has connected.
//   - This package does not depend on NATS or on sockets.
package presence
