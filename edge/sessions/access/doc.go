// Package access stores and enforces the access lists: blocked users, revoked grants, revoked
// tokens, kicked sessions and removals. Every node stores all lists in memory and on disk.
//
//   - A blocked user cannot connect to any node until the block expires or is lifted.
//   - A grant proves that the backend subscribed a session to a channel. The grant is
//     revoked when the backend ends the subscription, so that a resumed session cannot
//     restore the subscription. The same entry withdraws the channel from all older tokens and approvals.
//   - A user's tokens are revoked, by their issue time, when the backend demands a new token.
//     The demand is permanent, unless an operator lifts it.
//   - The lifetimes of the accepted tokens show which demands a cutoff can replace without rejecting a
//     token that is in use. They also date the tokens that have an expiry, but no issue time.
//   - A kicked session is a session that an operator or the backend has ended. It cannot be
//     resumed.
//   - A removal is a disconnect that is kept for the nodes that were marked as down, because their
//     sessions cannot be listed. It applies to the connections from before its time. Each node converts
//     that time to its own clock, so a later login is not affected even if the clocks differ.
//   - A cutoff is a single entry that replaces a tenant's oldest revocations or kicks when
//     a list is full. It rejects everything that the replaced entries rejected. As a side
//     effect, it also rejects other grants or resume tokens of the same age.
//
// [Grants] checks grants and resume tokens for the actor system. [Lists] applies changes to
// this node's sessions, writes the lists to disk and syncs with other nodes. Package
// registry sends new entries to all nodes and implements [Peers]. A [Gate] holds both
// packages off the sessions during an in-place upgrade.
//
// Lists.Fetch starts one goroutine for each list, and waits for them.
//
// # Limits
//
//	list         per tenant  in total  at the limit
//	blocks       10,000      150,000   a new block is rejected with error 429
//	revocations  500,000     1,000,000 a cutoff replaces the oldest entries
//	tokens       500,000     1,000,000 a new demand is rejected with error 429
//	lifetimes                100,000   a new entry applies to all tenants
//	kicks        50,000      200,000   a cutoff replaces the oldest entries
//	removals     50,000      200,000   as above; a node that has missed them asks the tenant's clients to reconnect
//	lockouts                 1,000     a new user replaces another in the report
package access
