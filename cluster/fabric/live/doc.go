// Package live delivers publications without history and direct messages, which no stream stores.
//
// Invariant: a subscriber receives each such message once and in its sender's order, unless [Delivery.TakeLosses]
// selects its channel, or the node that accepted the message has failed before passing it on.
//
// # The path of a message
//
//  1. A node accepts it: [Delivery.Publish] for clients and the application API, and [Delivery.Enter] for a backend on
//     the node's own server. That node is the message's origin, and also passes it to other regions.
//  2. The origin numbers it, keeps it for a minute, and publishes it on NATS. See package catchup.
//  3. Each lane that subscribes to its subject passes it to [Delivery.Admit], which drops duplicates and asks the
//     origin for missing predecessors.
//  4. [Delivery.Deliver] passes it to the Receiver. If a direct message expects a response, every node that has the
//     recipient responds. The origin is the arbiter: it responds "gone" when all nodes have declined the message,
//     or else after Config.GoneDelay.
//
// A message of the application API to a session goes to that session's node first; see package locate.
//
// A node with a standalone server skips the numbers, because nothing can break between its publishers and
// its subscribers. The messages of backends on external NATS have no origin, so a queue group selects their
// arbiter. Neither have those that a backend's stream republishes. See the packages republish, sources and unnumbered.
//
// # Goroutines
//
// [Delivery.Run] starts up to four goroutines, and one more for each lane. [Delivery.Close] waits for them.
// Declines are handled on the goroutine of their NATS subscription, which ends with the control connection.
//
// # Limits
//
//	resource                    limit                 behavior at the limit
//	channels with a loss        maxDroppedChannels    every channel counts as affected
//	pending verdicts            maxVerdicts           no "gone" is sent, and the requester times out; Stats.VerdictsDropped
//	queued declines             maxDeclines           the verdict waits for Config.GoneDelay
//	merged messages of a pause  maxMergeBytes         further messages are delivered in order of arrival
//	unconfirmed publications    maxUnconfirmed        error 503; bus.Publisher.Full
//	wait for another server     maxSwitchWait         error 503
package live
