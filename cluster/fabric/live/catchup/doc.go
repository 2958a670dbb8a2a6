// Package catchup delivers publications without history and direct messages once and in their sender's
// order, although NATS may drop, repeat or delay them. A node that has missed messages fetches them from
// the node that sent them. If that is impossible, it reports the loss.
//
// # Terms
//
//   - The sender of a message is the node that has accepted it. Package live calls it the origin. A restart
//     makes the node a new sender, but an in-place upgrade does not.
//   - A message's number is the sender's uptime in microseconds. Numbers are unique and increase.
//   - A key identifies the messages whose order is kept. Each channel is a key. The messages to a
//     tenant's users share one key, and so do those to its sessions, because every node receives them all.
//     The messages that are addressed to one node have a key for each node and tenant.
//   - A stamp contains the sender, the number, and the number of the key's previous message. It is the
//     message's reply subject. On external NATS, it ends with a seal, which is a hash of the message's subject.
//   - A lane is a receiving NATS connection. Each lane has a [Tracker].
//   - A mark is a message that each [Sender] publishes to all lanes once per second.
//   - The witness of a lane is the node that runs the lane's NATS server. With external NATS, it is the
//     lane's own node.
//
// # The path of a message
//
// [Sender.Send] numbers a message, publishes it and retains it for a minute, or longer during an overload.
// NATS takes it to the lanes that subscribe to its subject. There, [Tracker.Receive] decides whether it is delivered.
//
// # Rules
//
//  1. A lane delivers a message only after its predecessor, and drops the numbers that it has passed.
//  2. A lane drops a message whose predecessor is missing, and asks for both. The sender repeats them on the
//     path of its new messages, so the lane needs no buffer.
//  3. A lane does not ask for a message that is older than its subscription.
//  4. No later message reveals the loss of a key's last message. A lane therefore has the sender list its
//     recent keys whenever the path between them may have dropped something. This is the case if a mark is
//     missing, the sender or the lane has reconnected, the lane's queue was full, or the witness has replaced a route.
//  5. A lane forgets what it has delivered only when later marks of the sender and of the witness have shown
//     that none of these things happened.
//  6. A loss is reported if the sender no longer has a missing message. A lane waits for a silent sender until
//     that must be so, because the sender has restarted or the retention has passed.
//
// An in-place upgrade is one more cause under rule 4, because [Tracker.Export] passes the positions to the
// next process, and [Sender.Export] passes the retained messages. In a healthy cluster, a node thus does
// nothing for the messages that it does not receive.
//
// # Goroutines
//
// The owner runs [Sender.Loop] and one [Tracker.RequestLoop] per lane, and waits for them. The other methods
// of a Tracker must be called from the lane's dispatch goroutine.
//
// # Limits
//
//	resource                     limit                   behavior at the limit
//	retained messages            retention and a budget  the largest tenant's oldest are dropped; Counters.Lost on a lane that needs them
//	remembered keys              maxLogKeys              the largest tenant's oldest are forgotten; as above, for all its channels
//	senders of a lane            maxSources              the one that has been silent longest is forgotten
//	senders without a mark       maxUnmarked             their messages are dropped, and fetched after their first mark
//	requests to one sender       maxQueuedRequests       the request is dropped, and the lane repeats it
package catchup
