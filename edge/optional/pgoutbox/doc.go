// Package pgoutbox runs the API commands that an application has inserted into a PostgreSQL table.
// DESIGN.md explains why a row takes effect exactly once, and deploy/manual/optional/outbox/README.md is the manual.
//
// # Terms
//
//   - The owner is the cluster that the outbox belongs to. No other cluster reads its rows.
//   - The lease is a row that names the one node that runs commands. A term lasts while a node holds it.
//   - A lane consists of the rows for one channel, user or session. Its rows run one at a time.
//   - A survey finds the lanes that have rows, and a batch is the first rows of one lane.
//   - The arrivals are the lanes that new transactions have added rows to. A floor is the ID at which such
//     a lane starts.
//   - To settle a row is to delete it, or to move it to the table of failed rows.
//   - A stamp is a row's writer and number. The channel stores it together with the row's effect.
//   - A suspect row is one that may have taken effect before this term.
//   - An origin is a value whose change lets channels start over: the epoch of a stream, or a digest of the rules.
//
// # Goroutines
//
// [Worker.Run] owns the database connection. It starts one goroutine for each batch, which owns the
// lane until it has finished, and waits for them at the end of a term.
//
// # Limits
//
// Rows wait in the database when a limit is reached.
//
//	resource           limit
//	a batch            batchRows, and batchBytes unless it has one row
//	batches in memory  memlimit.DatabaseBatches, of which a tenant gets tenantShare; Stats.Deferred
//	remembered lanes   maxLanes
//	arrivals           maxLanes and maxArrivals; surveys then walk the whole index
//	locked rows        maxLocked
//	cached origins     maxLanes; the cache is then emptied
package pgoutbox
