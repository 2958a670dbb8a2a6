// Package webhook notifies application backends of session, channel, member and state events over
// HTTP. It derives the events from the cluster's session journal, so it also reports the sessions of
// a node that has crashed.
//
// # Terms
//
//   - A [Receiver] is a URL that receives events, together with its secrets and filters.
//   - An event is the effect of one journal record on a session or a channel. Its ID is
//     derived from the record, so every node uses the same ID.
//   - A position identifies a journal record by its batch number and its index in the
//     batch.
//   - A lane is the ordered queue of events for one session, one channel, or one user's
//     members in a channel. At most one request for a lane is in flight at a time.
//   - A turn is a channel event, or the member events between two channel events. If a receiver
//     sets Enclose, a turn waits up to maxOrderWait for the earlier turns of its channel.
//   - A scope is a lane, a user or a tenant. The anonymous sessions of a tenant count as
//     one user, and the channels of a tenant count as another.
//   - A circuit breaker limits a user, a tenant or the whole receiver to occasional probe
//     requests while all of its requests are failing.
//   - A backlog is a set of events that wait in the journal. It starts when a failing scope
//     has used up its share of the queue.
//   - A checkpoint is the saved state of a receiver. It holds the delivery position, the
//     earlier events that are still undelivered, and the dead letters.
//   - A dead letter is an event whose delivery was abandoned. Only its position is stored,
//     and the event is read from the journal again when it is replayed.
//   - A term is one node's continuous period as the sender for the receivers of one checkpoint.
//   - An outlet holds the queue of one receiver, and a courier sends its events.
//   - A [Format] encodes and signs requests in the way that another product does.
//   - A [Direct] event is not in the journal. The node on which it occurs queues it in memory and
//     sends it, so the event is lost if that node fails.
//
// # Single sender
//
// The cluster leader delivers journal events. It saves checkpoints with a compare-and-swap, so
// a former leader detects on its next save or check that it has been replaced. A new sender
// reads the journal from the beginning, because the meaning of a record depends on earlier
// connections. It resumes delivery at the checkpoint. Events that were delivered after the
// last checkpoint are sent again, with the same IDs.
//
// # Engine and policies
//
// All receivers use the same engine. A term reads the journal and saves the checkpoint (term.go),
// and a courier sends each receiver's requests (outlet.go). Direct events need only a courier.
// The term's policy decides which events are queued and what the checkpoint holds:
//
//	                    operatorTerm                     tenantTerm
//	receivers per term  one                              thousands
//	full queue          the reader waits, or skips the   the reader skips the whole receiver
//	                    failing scope (backlog.go)       (tenant_outlet.go)
//	checkpoint          single events and backlogs       one batch number per receiver
//	expired events      become dead letters              are dropped
//
// Neither policy can replace the other. A shared reader must not wait for one tenant, and a shared
// checkpoint of 64 KiB cannot list the events of thousands of receivers. An operator's receiver
// serves many tenants, so skipping it as a whole would let one failing tenant delay the others.
//
// # Isolation
//
// Tenants are served in round-robin order, and so are the users within a tenant
// (schedule.go). No user or tenant can occupy all request slots or the whole queue
// (admission.go). A failure is attributed to the smallest scope that explains it
// (outcome.go), so a single failing user never opens a tenant's circuit breaker.
//
// # Receivers of tenants
//
// A cluster can have thousands of receivers that each belong to one tenant, so these receivers
// share one journal reader and one checkpoint (tenant_term.go). The reader hands each event to the
// receiver's outlet, which has its own queue, circuit breakers and connections, and exists only
// while the receiver has events (tenant_outlet.go). The reader never waits. If an outlet is full,
// a separate pass over the journal fetches its events later. The checkpoint holds only the first
// undelivered batch of each receiver, and abandoned events cannot be replayed. The receivers with a
// Format share a second reader and checkpoint, because their channel events are delayed.
//
// # Goroutines
//
//   - Service.Run, which runs on the caller's goroutine, starts and stops the terms and
//     waits for them.
//   - Each term has one goroutine that reads the journal and one that saves checkpoints.
//   - Each courier has one goroutine that starts requests, and one for each request in flight.
//     A tenant's receiver has a courier only while it has events.
//   - An operatorTerm has one goroutine that rereads the journal for backlogs. A tenantTerm has one
//     for each outlet during a pass.
//   - On every node, a receiver with a Format has a separate courier for direct events (direct.go,
//     tenant_direct.go).
//
// # Limits
//
//	resource                            limit        when exceeded
//	queued events per receiver          maxWaiting   further events stay in the journal
//	backlogs                            maxBacklogs  the journal reader waits for room
//	concurrent requests per receiver    Concurrency  further requests wait
//	undelivered events in a checkpoint  maxOwed      the next sender may repeat later events
//	dead-letter ranges in a checkpoint  maxDead      ranges merge; a replay also sends the events between them
//	direct events per receiver          maxDirect    the event is dropped; see Stats.Dropped
//	direct events of all tenants        directShare  the event is dropped; see Stats.Dropped
//	queued events per tenant's outlet   see hasRoom  further events stay in the journal
//	passes that are reading             maxScans     further passes wait
//	outlets in the shared checkpoint    maxPending   the next sender may repeat events
package webhook
