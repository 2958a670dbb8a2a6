// Package admin implements the admin API, the HTTP endpoint that operators and joining
// nodes use. It covers the cluster, the placement ring, nodes, drains, rebalances, the Raft
// group, sessions, channels, tenants, join tokens and events. It also serves the web console.
//
// The API is described by openapi.json, which is served at /v1/openapi.json. The tests
// validate every response against that document.
//
// # Terms
//
//   - An operation is one row of the route table. The router, the request checks and the
//     OpenAPI document are all derived from that table.
//   - The place of an operation is the node that executes it: the receiving node or the
//     leader. For reads, it depends on the requested consistency.
//   - A command is a change that goes through the Raft log. Commands support dry_run,
//     If-Match and Idempotency-Key.
//   - The actor is the caller, identified by a bearer token or a client certificate. Each
//     actor has a role (see package access).
//   - The audit log records who changed what. It contains one line before each change and one
//     line after it.
//
// # Request handling
//
// The server checks the origin and host, the actor's role, the query and the media type, in
// that order. For a change, it then writes the first audit line. It executes the operation
// locally or forwards it to the leader, and finally writes the second audit line and the
// response. A join does not require a role, so its first audit line is written only after its join
// token or certificate has been verified.
//
// A forwarded request carries the caller's bearer token, which the leader verifies again. A
// client certificate cannot be forwarded. Instead, the forwarding node reports the caller's
// identity. The leader trusts that report only if the node is in the ring. The caller's
// role is capped at the highest role in the leader's own configuration.
//
// # Concurrency
//
//   - The watchLoop goroutine turns ring changes into events. Open starts it, and Close
//     waits for it.
//   - Each live trace or channel watch has one goroutine that produces its events. The
//     request handler waits for that goroutine.
//
// Everything else runs on the goroutines of the http.Server. Close also ends event streams
// and long polls.
//
// One mutex guards the event buffer, and another guards the audit file. The access table is
// immutable; Reload replaces it atomically.
//
// # Limits
//
//	resource            limit                      when exceeded
//	request body        Config.MaxBodyBytes        413 too_large
//	Raft snapshot body  Config.MaxRestoreBytes     413 too_large
//	backup transfer     2 min without progress     the caller is disconnected
//	join body           64 KiB                     413 too_large
//	request duration    Config.Timeout             503 unavailable; 504 unknown_outcome for a change
//	buffered events     Config.History             the oldest are dropped; lagging streams get a reset event
//	event streams       Config.MaxStreams          429 too_many_streams
//	long polls          Config.MaxWaits            429 too_many_streams
//	long poll duration  Config.MaxWait             the wait is shortened
//	queued live events  512 per trace or watch     further events are dropped and their count is reported
//	write to a stream   10 s                       the caller is disconnected
//	concurrent joins    64 (operators are exempt)  429 too_many_requests
//	changes to tenants  1 at a time                others wait; 503 unavailable at Config.Timeout
//	changes to members  1 at a time                others wait; 503 unavailable at Config.Timeout
//	simulations         1 at a time                429 too_many_requests
//	full journal scans  4 at a time                429 too_many_requests
//	audited rejections  20/second, 1000/hour       the excess is counted in the "suppressed" field
//	audit file          Config.MaxAuditBytes       the file is rotated; four old files are kept
//
// # Invariants
//
//   - All placement rules are in cluster/ring. A dry run applies the same rules to a copy
//     of the state.
//   - A request is forwarded at most once. The server does not store any cluster state, so
//     any node can accept any request.
//   - Defaults and safety checks are here, not in the command line. Only a forced restart can take
//     away a node or a vote that a quorum depends on; see quorum.go.
//   - Messages name fields and parameters, never flags. The command line rewords them.
//   - No change is made unless it was first written to the audit log.
//   - A secret is returned only once. The secrets of tenants are returned only in exports
//     and snapshots.
//   - Without credentials in its configuration, the server listens only on loopback. It
//     rejects cross-site browser requests.
package admin
