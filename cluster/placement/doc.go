// Package placement runs the Raft group that replicates the placement ring. It also keeps
// the latest ring available on every node. It is the only package that imports
// hashicorp/raft. The state machine's rules are in cluster/ring.
//
// # Terms
//
//   - Group: this node's member of the Raft group.
//   - Voter: a member that takes part in elections and commits.
//   - Standby: a non-voting member that replicates the log and can replace a voter.
//   - Term and index: Raft's counters. They are unrelated to the ring's version.
//   - View: a cluster state and its ring, as applied by this node.
//   - Follower: the type that holds the newest ring that a node has received, either from its
//     own Group or from another node. It is unrelated to Raft's follower role. All code that
//     places sessions reads the ring from the Follower.
//   - Established leader: a leader that has applied every entry committed before its term.
//   - Checkpoint: a snapshot written at startup. It lets a restarted voter serve the last
//     ring immediately, even if all other voters are down.
//   - Greeting: the header that starts every connection between members. It identifies the
//     connection's kind and the caller's cluster.
//
// # Errors
//
// Every request has one of three outcomes:
//
//   - A result from the state machine, which may be a rejection.
//   - An error guaranteeing that nothing was changed: *NotLeaderError, ErrNoLeader,
//     ErrBusy, ErrConflict or ErrClosed.
//   - ErrUnknownOutcome, which carries the idempotency key that makes a retry safe.
//
// # Goroutines
//
// A Group runs up to four long-lived goroutines, plus one for each new connection and each
// request in progress. Close waits for all of them.
//
//   - leaderLoop tracks leadership changes and reports them to OnLeader.
//   - electLoop speeds up the first election if the Raft timeouts are long.
//   - autopilotLoop checks the voters and standbys while this node is the leader, and
//     tracks how long each member has been healthy.
//   - acceptLoop accepts connections and reads each connection's greeting on a new
//     goroutine.
//
// The raft library also runs goroutines until Close. One of them applies commands and is
// the only writer of the view. A Follower runs saveLoop, which is the only writer of the
// ring file.
//
// # Limits
//
//	resource              limit                behavior at the limit
//	pending commands      maxBatch             ErrBusy at the caller's deadline; counted in Counters.Refused
//	command size          maxCommandBytes      the command is rejected as invalid
//	new connections       maxGreeting          the connection is closed; counted in Counters.StreamsRefused
//	accepted connections  maxAccepted          the connection's goroutine waits
//	leadership events     1                    dropped, because an event only triggers a check
//	rings to save         1                    dropped, because saveLoop saves the newest ring
//	address hints         maxHints             dropped; the node's record must provide the address
//	log after a snapshot  Config.TrailingLogs  a member that is further behind receives the snapshot
//	backup size           maxRestoreBytes      the backup is rejected
//
// # Guarantees
//
//   - Reading the view never waits for Raft. Without a quorum, the last ring stays in use.
//   - A Group does not start if its log is damaged, belongs to another cluster, or is open
//     in another process.
//   - A node halts on an unknown command instead of skipping it.
//   - An unresponsive voter is not removed until another voter has replaced it.
//
// The package does not forward commands to the leader. cluster/admin and cluster/membership
// do the forwarding.
package placement
