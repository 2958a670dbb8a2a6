// Package detector watches the nodes of a cluster. Every node sends heartbeats and
// probes some others. The voters listen. The leader turns what cluster/health decides
// into commands for the ring: less health for a node that is unwell, DOWN for one that
// a majority of the voters cannot reach.
//
// # Vocabulary
//
//   - Heartbeat: what a node reports of itself each second, as a request to the
//     voters. The leader answers with an ack, which has the version of its ring.
//   - Echo: a message of a node to itself through NATS: 5 a second, and 33 for a
//     while after an odd one. Heartbeats carry the round trips for the jitter
//     detector.
//   - Successors: the next nodes by id. A node probes them each second.
//   - Vote: a voter's answer to a Confirm, after three probes, 300 ms apart.
//   - Evicted: a running node that the ring calls DOWN. It registers again.
//
// # Subjects (see Gossip)
//
//	hb.<node>        heartbeats, from each node to all voters
//	echo.<node>      from the node to itself
//	confirm.<voter>  from the leader to a voter
//	loads            from the leader to all nodes: sessions of each node
//
// # Goroutines
//
// A Control has five, and Close joins them all with what they started.
//
//   - beatLoop sends heartbeats and reads the acks.
//   - echoLoop sends echoes.
//   - probeLoop probes the successors, each in a goroutine that it waits for.
//   - watchLoop knows whether this node is a voter or the leader. It ticks the
//     detector and starts what the effects need: one probe at a time for each node,
//     up to 16 confirmations, one proposal of the ring's health.
//   - rejoinLoop registers the node again after an eviction.
//
// One mutex guards the detector and what the handlers of messages write. It is never
// held during a call to another package.
//
// # Queues and their overflows
//
//	round trips of a heartbeat  maxRoundTrips  later ones are dropped; Stats.EchoesDropped
//	votes under way             maxVotes       no vote, so the leader asks again; Stats.VotesRefused
//	confirmations under way     16             later suspects wait for their turn (cluster/health)
//	nodes                       no limit       about 1000 take 1 % of a core of the leader (BenchmarkTick),
//	                                           and 12 KB each on every voter
//
// # What it refuses to do
//
//   - Evict a node while this voter has no NATS or was paused, see health.Gate. When
//     a third of the nodes falls silent at once it freezes the ring instead.
//   - Place or move sessions, or store anything.
//   - Register a node that another process has replaced.
package detector
