// Package broadcast delivers publications to the nodes of all directly linked regions. It handles
// the shared channels that have no history. Each node receives a publication once and in its sender's
// order, even after a short break. If that is impossible, it reports the loss. See DESIGN.md in the parent directory.
//
// # Terms
//
//   - Outlet: the queue, the window and the stream from this node to one node of another region.
//   - Window: the numbered batches that the recipient has not acknowledged.
//   - Cursor: the number of the last batch that this node has delivered from one sending process.
//   - Gap: a known loss. It is passed to [Deps.Lost].
//   - Interruption: a period in which this node's subscribers may miss publications from another
//     region. It lasts while a link is down, and continues for noticeTime after the link has
//     recovered. Any other possible loss causes an interruption of noticeTime.
//
// # Rules
//
//  1. An outlet continues to queue publications while its recipient is unreachable.
//  2. Each stream starts with the batches of the window.
//  3. A recipient skips the batches up to its cursor. It keeps its cursors during an in-place upgrade.
//  4. A queue records the channel of each publication that it drops, and the next batch reports a gap there.
//  5. A recipient reports a gap on all channels if a sender has forgotten its outlet.
//  6. A recipient ignores the publications and the losses from before it had subscribers.
//  7. A node that cannot number its batches is refused, and causes an interruption. See [Service.Outdated].
//
// # Goroutines
//
// [Service.followLoop] starts and stops one goroutine for each outlet, which starts and waits for another
// that reads the acknowledgments of its stream. Each incoming stream has one goroutine. [Service.Close]
// waits for all of them. One mutex guards the outlets, their queues and their windows.
//
// # Queues and limits
//
//	resource                           limit                        behavior at the limit
//	an outlet's queue                  maxQueueBytes, retention     the tenant's oldest are dropped; Stats.Dropped, and Stats.Gaps at the recipient
//	a tenant's share of that queue     tenantShare                  as above
//	publications during startup        maxQueueBytes, retention     as above
//	a publication                      maxPublicationBytes          it is dropped, and counted as above
//	the losses of a queue              maxLostChannels, maxLosses   the gap affects the whole tenant, and then all tenants
//	an outlet's window                 maxWindowBytes               the queue grows; Stats.QueuedBytes
//	the outlet of an absent node       forgetTime                   it is removed; Stats.Gaps if the node returns
//	cursors                            maxCursors                   the sender that has been silent longest is forgotten
//	incoming publications              the stream's window          the sender's queue grows
package broadcast
