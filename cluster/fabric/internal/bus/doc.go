// Package bus carries messages over NATS, both between nodes and between a node and the
// backends.
//
// # Terms
//
//   - A [Link] is one NATS connection and its state. The control connection publishes messages,
//     sends requests and receives their responses. Data connections receive, and send only barriers.
//   - A lane is a data connection together with its bounded queue and its dispatch goroutine. A
//     channel always uses the same lane, which preserves the order of its messages.
//   - An interest is the NATS subscription for one channel of one tenant. All local
//     subscribers of the channel share it. It lingers for a while after the last subscriber
//     has left.
//   - A connection is confirmed once it has completed a round trip to the server after
//     connecting. At that point, the server has registered every subscription that was sent
//     before the round trip.
//   - A barrier is a request that every linked node answers (see package peers). It follows the
//     sender's subscriptions, so the answers prove that every node's NATS server knows of them.
//
// [Requests] tracks the requests that are waiting for a response. [Nodes] carries messages
// between the nodes of a cluster. [HistoryHandler] and [HistoryChannel] connect a lane to
// the code that handles channels with history. [Failover] chooses among external servers.
//
// # Goroutines
//
// The caller runs Lane.InterestLoop, Lane.BarrierLoop, Publisher.PublishLoop, Requests.ReplyLoop,
// Nodes.ListenLoop and Failover.Loop, and waits for them to return. PublishLoop runs receiptLoop and waits for it.
// Failover.Loop runs at most one ping for each connection, and waits for them.
// Each table is guarded by its own mutex.
//
// The documentation of package fabric lists the queues and describes what happens when they
// are full.
package bus
