// Package bus carries messages over NATS: between nodes, and between a node and the
// applications.
//
// # Vocabulary
//
//   - Link: one NATS connection with its state. The control link publishes, requests
//     and takes answers; data links only receive.
//   - Lane: one data link, its bounded channel and its dispatcher. A channel always
//     uses the same lane, so its messages keep their order.
//   - Interest: one NATS subscription for one (tenant, channel), shared by all its
//     subscribers, and kept for a linger after the last one left.
//   - Confirmed: the server answered a round trip after the last (re)connect, so it
//     holds every interest that was sent before.
//   - Requests: a table of numbered requests, each of which ends once.
//   - Nodes: what nodes say to each other, by Tell, Ask and Listen.
//   - Follower, Followed: what a lane knows of channels with history.
//
// # Goroutines
//
// Each loop is started, and joined, by the owner of its value: Lane.InterestLoop,
// Publisher.PublishLoop, Requests.ReplyLoop and Nodes.ListenLoop. The tables are
// guarded by their own mutexes.
//
// Fabric's doc.go lists the queues and their overflows.
package bus
