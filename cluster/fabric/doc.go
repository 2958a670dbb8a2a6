// Package fabric carries NATS messages between this node, the backends and the other
// nodes. Only this package and its subpackages use nats.go and nats-server:
//
//   - live delivers publications without history and direct messages, and fetches the missed ones.
//   - ordered delivers publications with history, and repairs their gaps from the stream.
//   - writes stores publications in their streams.
//   - entry receives what backends publish on NATS.
//   - rules tracks the channel classes, and changes them at run time.
//   - storage keeps the streams within their disks and reservations.
//   - core runs the node's NATS server, or chooses the core node whose server it uses.
//   - unnumbered protects the messages of external NATS and of republishing streams during an upgrade.
//   - internal/bus manages NATS connections, subscriptions, requests and messages between
//     nodes.
//   - peers decides when the node accepts publications without history.
//   - absence holds deliveries and commands while the node may have missed the removal of a user.
//   - history maintains and reads the JetStream streams of channels with history.
//   - state stores the keys of state channels.
//   - journal records the start and end of every client connection.
//   - routing finds the channels that two nodes route differently.
//   - snapshots copies streams to and from backups.
//   - embedded runs a NATS server inside the node.
//   - gate adds TLS and credentials for tenants to the ports of that server.
//   - uplink connects a node without a server to that of a core node.
//   - leaf runs the separate NATS server that carries a link between two regions.
//   - streams contains the code that all JetStream streams share.
//   - status defines the errors.
//
// DESIGN.md follows a publication through these packages, and explains the design decisions.
// history/DESIGN.md does the same for channels with history.
//
// A test belongs to the package that it tests. If it needs a whole Fabric, it belongs to the directory
// integration below history, live or embedded, and opens the Fabric with package fabrictest. The tests in
// this directory cover the Fabric's own code and its connections to NATS.
//
// # Terms
//
//   - A node has several NATS connections, which the code represents as bus.Link. The control connection
//     sends messages, and the data connections receive them. A lane is a data connection together with its
//     queue and its dispatch goroutine.
//   - A link is the network path between two nodes. Package peers decides when it is broken.
//   - A peer heartbeat is the message that each node sends to all others every second. It is separate
//     from the heartbeat that package detector sends to the voters.
//   - A core node runs an embedded server. A client node uses the server of a core node. The word client
//     alone never means a node.
//   - An interest is the NATS subscription for one channel, shared by all local
//     subscribers.
//   - A direct message is addressed to a user or a session. Every node receives it through
//     a wildcard subscription.
//   - A history stream is a JetStream stream that stores publications. It republishes each
//     publication on a live subject, together with the sequence numbers of that publication
//     and of the channel's previous publication.
//   - A canary is a message that a node sends to itself to test the entire delivery path.
//
// # Subjects
//
// The prefix hw is set by Config.Prefix. Channel names are escaped with names.Subject.
//
//	hw.fire.<tenant>.<channel>          to the subscribers of a channel without history
//	hw.pub.<tenant>.<channel>           into the stream of a channel with history
//	hw.live.<tenant>.<channel>          from that stream to the subscribers
//	hw.in.<tenant>.<channel>            from a client to the backend
//	hw.rpc.<tenant>.<service>.<method>  request from a client to a service
//	hw.user.<tenant>.<escaped user>     to every session of a user
//	hw.session.<tenant>.<session>       to one session
//	hw.presence.<tenant>.<channel>      presence request from a backend; see Fabric.Serve
//	hw.app.<tenant>.<method>            API request from a backend; see Fabric.Serve
//	hw.event.<tenant>.session.<event>   to the backend: opened, moved or closed
//	_hw.journal.<node>.<incarnation>    one segment of the journal
//	_hw.state.<stream>.<tenant>.<channel>    into the stream of a state channel
//	_hw.changed.<stream>.<tenant>.<channel>  from that stream to the nodes, and between its writers
//	_hw.canary.<node>                   from a node to itself
//	_hw.store.<name>.<tenant>.<channel> into an indirect stream, which cannot listen on hw.pub
//	_hw.server.<node>                   peer heartbeat of a node with a clustered embedded server
//	_hw.peer.<node>                     peer heartbeat of any other node
//	_hw.barrier                         request that every node answers, except for client nodes
//	_hw.enter.<process>.<rest>          hw.pub, hw.fire, hw.user and hw.session as a server maps them for its node
//	_hw.send.<rest>                     from a node to the subscribers of those subjects
//	_hw.latest                          mark of a node; see package live/catchup
//	_hw.missed.<process>                request for the missed messages of a node
//	_hw.again.<process>.<lane>.<rest>   response to such a request
//	_hw.direct.<node>.<tenant>.<session>  to a session on one node; see package live/locate
//	_hw.listeners.<node>.<tenant>       asks a core node whether a backend subscribes to hw.session
//	_hw.<other>                         between nodes; see Fabric.Tell
//
// Messages on hw.in and hw.rpc carry the Hw-User and Hw-Session headers, and messages on
// hw.in also carry Hw-Claims. Publications to subscribers may carry Hw-User, Hw-Session,
// Hw-Claims and Hw-Sender-Data as well. The user and the claims come from the verified token, so a client cannot choose
// them. A client's publication to subscribers always carries Hw-Origin, even if its sender is hidden.
//
// # Goroutines
//
// The number of goroutines does not depend on the number of channels. This package runs the following ones,
// and the documentation of each part lists its own. Close waits for all of them.
//
//   - InterestLoop (one per lane) creates and removes NATS subscriptions. It owns the list
//     of unconfirmed subscriptions. The lane's mutex guards the interests.
//   - BarrierLoop (one per lane) confirms subscriptions when the other nodes know of them.
//   - dispatchLoop (one per lane) calls the Receiver. It owns the state of the lane's
//     channels with history. Other goroutines access that state by posting functions to
//     the loop. If the Receiver blocks, the lane stalls.
//   - PublishLoop writes to the control connection. Its queue has its own mutex.
//   - ReplyLoop completes pending requests. Its table has its own mutex. With history, a
//     second ReplyLoop handles JetStream acknowledgements.
//   - ListenLoop calls the listeners for messages from other nodes. Their table has its own
//     mutex. A second ListenLoop handles peer heartbeats and barriers.
//   - serveLoop (one per Serve call) handles requests from backends. The stop function
//     returned by Serve waits for it.
//   - expiryLoop expires pending requests and direct messages.
//   - canaryLoop sends the canary.
//   - heartbeatLoop sends the node's peer heartbeats. The table of peers has its own mutex.
//   - history.Retirer.Loop removes the subjects from streams that no channel class uses any
//     more.
//   - history.History, state.Store, package uplink and embedded.Server.Watch run further goroutines, which are
//     described in their own packages.
//
// nats.go and nats-server also run goroutines, which Close stops.
//
// # Queues and limits
//
//	queue               limit                    when full
//	lane                Config.PendingMessages   new messages are dropped and logged; Stats.Dropped
//	publish queue       Config.PendingPublishes  error 503; Stats.PublishesRefused
//	                    and PendingPublishBytes
//	receipts            Config.PendingPublishes  as for the publish queue
//	requests            Config.PendingRequests   error 503; Stats.RequestsRefused
//	node messages       maxInternal              new messages are dropped and logged; Stats.Dropped
//	node requests       maxNodeRequests          error 503; Stats.AsksRefused
//	backend requests    maxServed                new requests are dropped and time out
//	Watch               maxWatched, watchRate    new messages are dropped; above 50 per second they are only counted
//	interests           Config.MaxInterests      error 503; Stats.InterestsRefused
//	fetches and pages   Config.PendingFetches    error 503; Stats.FetchesRefused
//	size of a fetch     Config.RecoveryMessages  the client is not recovered; Stats.FetchesUnproven
//	                    and RecoveryBytes
//	size of a page      pageBytes, q.Limit       the remainder needs another page
//	stream reads        Config.FetchRate         reads wait, and their fetches stay pending
//	reads of a stream   minWindow to maxWindow   reads wait, and fail if the stream is silent; Stats.StreamReadErrors
//	table requests      maxTableRequests         requests are dropped and repeated; Stats.HistoryTables.Dropped
//	size of a sweep     maxSweepMessages         channels are read individually
//	                    and maxSweepBytes
//	read responses      replyBacklog             messages are dropped and the read is retried; Stats.StreamReadErrors
//	history index       maxLiveMessages,         messages are read from their stream instead; Stats.HistoryIndex.Dropped
//	                    maxLiveBytes, maxTallies
//	digest logs         maxDigestEntries,        the oldest entries are dropped, and nodes check each channel;
//	                    digestLogAge             Stats.HistoryChecks
//	size of an index    indexBudget              the quietest channels are evicted; Stats.HistoryIndex.Evicted
//
// # Guarantees and non-goals
//
// Publications on a channel with history are delivered once, in order and without gaps. If
// that is impossible, Receiver.Lost reports the gap. The fabric reads without JetStream
// consumers, and it deletes streams only when their tenant is removed or a backup is restored.
//
// Publications on a channel without history are delivered at most once, and in their sender's order.
// live.Delivery.TakeLosses reports those that this node has missed and cannot fetch, and AtRisk reports
// a possible loss. Publications wait while a stream elects a leader or the node changes its core node.
// During any other outage, publishing fails immediately. If a publication fails with an unknown
// outcome, the caller must decide whether to resend it.
//
// The fabric does not authorize clients. Authorization is handled by the edge packages.
//
// The fabric refuses to start on a JetStream store that was written in a different cluster
// mode.
package fabric
