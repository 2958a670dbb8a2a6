// Package actors manages a node's client connections. It runs one actor per connection,
// tracks the local subscribers of each channel, and fans publications out to them. It
// does not contain any networking code. The broker, the sockets, the frame encoding and the clock
// are interfaces that other packages implement.
//
// The subpackages are:
//
//   - session: the client protocol, as a pure state machine
//   - mailbox: the event queue that runs a connection's actor
//   - outbox: the queue of outgoing frames for a socket
//   - ports: the interfaces that this package depends on
//   - internal/recent: the in-memory cache of recent publications
//
// DESIGN.md explains the design decisions and lists the main limits.
//
// # Files
//
// The files of one subject share a prefix, and so do their tests. A publication passes through
// system.go, topics.go, shard.go and fanout.go. A client's command enters at conn.go.
//
//   - system, config: the System, which is the package's entry point, and its settings
//   - conn: a connection's actor and its supervision
//   - login: authentication, the connect hook, renewal and revocation, and the opening of a session
//   - command: the gate, hooks, filters and RPC routes that a client's command passes through
//   - topics: the node's channels and their subscriber lists
//   - shard: joins, flushes, timeouts and pings
//   - fanout: the encoding of a publication, its delivery in slices, and the limit on backlogs
//   - history: history queries, and recovery after a reconnect
//   - view: subscriptions that use a filter or start at the newest publication
//   - presence, state: presence events and state channels
//   - sessions: the session directory, and the backend's queries and changes
//   - writes: the writes that outlive their connection, and their order across a session's connections
//   - takeover, move: a session's change to another connection or another node
//   - tenants: the limits and the suspension of tenants
//   - degraded: the notices that clients receive when publications may not reach them
//   - handover: the transfer of connections to a new process
//   - inspect: debug logs, live traces and other diagnostics
//   - dialect, raw: clients that speak another product's protocol, or their own
//
// # Terms
//
// Connections:
//
//   - A Conn is one connection. It is a protoactor actor that its shard supervises.
//   - A session is an identity that survives reconnects. A client resumes it with a resume
//     token.
//   - The generation is a counter that increases with each new connection of a session.
//   - In a takeover, a newer connection becomes the owner of a session. The older
//     connections are then fenced: they can no longer act for the session.
//   - A connection is superseded if it was asked to move and was then fenced. It keeps
//     delivering publications until it closes.
//   - A connection is finishing if it has ended, but some of its writes have not.
//   - A handover passes the connections to a new process, in which a rejoin restores each
//     subscription.
//
// Channels:
//
//   - A topic is the node's entry for one channel. It lists the channel's subscribers by
//     shard.
//   - A shard is an actor that owns the subscriber lists for a subset of the connections.
//   - A view is an additional topic for the same channel. It serves subscribers that use a
//     filter or start at the newest publication.
//   - A tail holds the current position of a channel with history. Its hot buffer holds the
//     most recent publications.
//   - During recovery, a resubscribing client receives the publications that it missed.
//   - A loss is a range of publications that this node missed and cannot retrieve.
//   - A state channel holds keys instead of publications. A subscriber that is new or slow is
//     behind, and receives one catch-up message instead of each change.
//   - A node is degraded while it cannot deliver messages. It is at risk while only publications
//     without history may be failing to reach it.
//
// Scheduling and limits:
//
//   - A tick advances the node's coarse clock. On each tick, every shard sweeps its
//     connections for timeouts.
//   - A slice is the group of connections that a shard serves before it handles its next
//     message.
//   - A round delivers one batch of a channel's publications to all slices.
//   - Stuck bytes are bytes that are waiting in an outbox because the socket is full.
//
// # Concurrency
//
// The package does not start any goroutines itself. Its code runs in these contexts:
//
//   - A connection's actor runs on whichever goroutine sends it an event. It handles one
//     event at a time (see package mailbox). It owns the protocol state and the list of
//     acquired topics. It never blocks.
//   - A shard's actor runs on a goroutine that exits
//     when the shard's mailbox is empty. It owns the subscriber lists, the recoveries in
//     progress and the flush list. System.Close waits for it.
//   - The I/O engine's reader for a socket calls Conn.Message, Ping, Pong and Fail.
//     Its last call is SocketEnded.
//   - The broker's dispatchers call System.Deliver, Lost, DeliverUser and DeliverSession.
//     Deliver and Lost may block if a shard is behind.
//   - The store of state channels calls System.StateChanged, which may block too.
//   - The presence service calls System.PresenceChanged, which may block too. The service
//     also completes Presence.Members requests. It uses a single goroutine for each
//     channel.
//   - Calls to System.SetDegraded must not overlap, and only one goroutine may call
//     System.Tick. Any goroutine may call Conn.Move and System.HandleTakeover.
//
// Shared state is protected by atomics and mutexes. Each outbox and each tail has its own
// mutex, and a tail's mutex is always acquired last. The session directory, the topic table
// and the hot buffer cache have one mutex each. Each shard has a mutex for its connection
// table and its pending moves.
//
// No mutex is held while sending to an actor, calling a port or waiting. There are two
// exceptions, and none of these calls may block. The outbox's mutex is held during
// Writer.WriteBatch and while the outbox wakes a shard (see Outbox.AfterPaced). The mutexes of a
// state channel's cache are held during States.ChangesSince and Encoder.Message.
//
// Two more locks exist for handovers, and no actor waits for either. Deliver, Lost, Purged and
// StateChanged hold a read lock that Quiesce uses to stop them. Presence events that have waited
// for rejoins are sent under their channel's mutex.
//
// # Invariants
//
//   - Recorder.Opened and Recorder.Closed are called exactly once for each connection. The
//     close cause is the first one that the node chose, or otherwise describes how the
//     socket ended. After a handover, the old process has called Opened and the new one calls
//     Closed.
//   - A connection's replies are sent in the order that they were produced.
//   - The "subscribed" message precedes all publications of the channel, and "unsubscribed"
//     follows the last one. In between, the client receives every publication that reaches
//     this node, in order. A client that cannot keep up is disconnected. A slow policy
//     other than SlowDisconnect may drop publications, but never reorders them.
//   - On a channel with history, publications start after the position in the "subscribed"
//     message and have no gaps. If publications are lost, the node first sends an
//     unsolicited "subscribed" message that reports the gap.
//   - Every client is notified when the node becomes degraded or recovers. It receives each
//     notification once, in order.
//   - While Deps.HoldsCommands is true, no command begins, and no result of a read reaches a client. Once
//     Deps.EndsHold is true too, logins and commands fail instead of waiting.
//   - Only errors and pongs may precede the "connected" message.
//   - Each successful Broker.Subscribe is matched by one Broker.Unsubscribe after the last
//     subscriber has left.
//   - An accepted write is finished unless its user is removed. Publications and updates follow those
//     of the session's earlier connections.
//   - At most one connection on this node owns a session. If two nodes learn of each
//     other's connections for a session, the older connection is fenced.
//   - No state remains after all connections have closed and System.Close has returned.
//     Every test checks this in world.close.
//
// # Non-goals
//
// The package never restarts a connection's actor and never retries a command on a client's
// behalf. It stores messages only in the hot buffers, which are a cache. It does not decide
// which sessions move or where they go.
package actors
