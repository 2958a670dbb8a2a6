// Package broadcast delivers publications to the nodes of all directly linked regions. It handles
// the shared channels that have no history. See DESIGN.md in the parent directory.
//
// # Terms
//
//   - Outlet: the queue and the stream from this node to one node of another region.
//   - Interruption: a period in which this node's subscribers may miss publications from another
//     region. It lasts while a link is down, and continues for noticeTime after the link has
//     recovered. Any other loss of publications causes an interruption of noticeTime.
//
// # Goroutines
//
// [Service.followLoop] starts and stops one goroutine for each outlet, and each outlet has another
// that waits for the end of its stream. Each incoming stream has one goroutine. [Service.Close]
// waits for all of them. One mutex guards the outlets and their queues.
//
// # Queues and limits
//
//	resource                           limit                 behavior at the limit
//	an outlet's queue                  maxQueueBytes         dropped, and the recipient is notified; Stats.Dropped
//	a tenant's share of that queue     tenantShare           as above, for that tenant only
//	publications during startup        maxQueueBytes         as above
//	a publication                      maxPublicationBytes   as above
//	incoming publications              the stream's window   the sender's queue grows
package broadcast
