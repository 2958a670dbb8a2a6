// Package webhook tells applications over HTTP what happens to sessions. It reads the
// journal of connections, so it knows also what became of those whose node died.
//
// # Vocabulary
//
//   - Receiver: a URL that gets events, with its secrets and filters.
//   - Event: what one record of the journal means for a session. Its id is made of the
//     record, so that it is the same whichever node sends it.
//   - Position: a record by the number of its batch in the journal, and its index there.
//   - Lane: the events of one session that wait, in order. One request at a time has
//     events of a lane.
//   - Scope: a lane, a user or a tenant. The anonymous sessions of a tenant count as one
//     user, and so do its channels.
//   - Breaker: limits the requests of a user, a tenant or the receiver to occasional probes
//     while they all fail.
//   - Backlog: the events of a failing scope that stay in the journal, because the scope has
//     used up its share of the queue.
//   - Mark: what is saved of a receiver: how far it is, what is still owed to it before
//     that, and what was given up.
//   - Dead letter: an event that was given up. It is a position, and is read again from the
//     journal when it is replayed.
//   - Term: the time in which one node sends the events of a receiver.
//
// # One node sends
//
// The node that leads the cluster sends. It saves marks only where the one before is
// still its own, so another sender finds out within saveEvery. A new one reads the
// journal from its begin, as what an event means depends on the connections before it,
// and sends from the mark on. What was sent after the last mark is sent again, with the
// same id.
//
// # Isolation
//
// Tenants take turns, and so do the users of a tenant (schedule.go). No user or tenant can
// occupy all request slots or the whole queue (admission.go). A failure counts against the
// smallest scope that explains it (outcome.go), so one failing user never opens the breaker
// of a tenant.
//
// # Goroutines
//
//   - Run, of the caller, begins and ends the terms, and joins them.
//   - Each term has one that reads the journal, one that reads it again for backlogs, one
//     that starts requests, and one for each request.
//
// # Queues and their overflows
//
//	events of a receiver that wait   maxWaiting     the others stay in the journal
//	backlogs                         maxBacklogs    the reader waits for room
//	requests to a receiver           Concurrency    wait for their turn
//	what is owed, in a mark          maxOwed        later events may be sent again by the next node
//	dead letters, in a mark          maxDead        ranges merge, and a replay sends what is between
package webhook
