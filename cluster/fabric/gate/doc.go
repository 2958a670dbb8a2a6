// Package gate listens on the ports of the embedded NATS server and passes connections on to
// that server, which then listens only on loopback. It adds two features that nats-server lacks.
//
// # Routes
//
// A nats-server uses TLS for all of its routes or for none. [Routes] lets a server without TLS
// accept routes from servers with TLS. One direction is enough for a route, so a cluster can
// switch to TLS one node at a time. A server that requires TLS does not use this gate.
//
// # Clients
//
// [Clients] terminates TLS for backends, and authenticates API keys and the passwords of tenants. A
// connection with any other credentials is passed on unchanged, and the server authenticates it.
//
// A node that runs no NATS server has this gate too, and passes the connections on to a core node.
//
// NATS permissions cannot confine a tenant, because they apply to neither reply subjects nor
// headers. For example, JetStream would publish an acknowledgement to a reply subject in another
// tenant's channel. The gate therefore parses each operation of a tenant's connection, and writes
// a new operation to the server only if these rules allow it:
//
//   - The subject belongs to the tenant, to the connection's inbox, or to a request that the
//     connection has received.
//   - A reply subject is an inbox. Each connection has a private range of inboxes on the server,
//     which the client does not see.
//   - An API key has the scope of the API method that the operation amounts to (see kinds), and has
//     not changed since the login. The gate decides this alone, so it holds whichever node or stream
//     receives the message.
//   - No header changes a stream or reveals anything about other subjects. Message IDs are
//     prefixed with the tenant, because a stream can hold several tenants.
//
// The gate appends a signature to the reply subject of each request that it delivers. It can then
// recognize a response without remembering the request.
//
// # Goroutines
//
// Each gate runs one accept loop, and two goroutines for each connection. [Clients] also runs keysLoop.
// Close waits for them.
//
// # Limits
//
//	resource                       limit                 behavior at the limit
//	handshakes                     maxHandshakes         the oldest is closed
//	connections of a tenant        MaxTenantConnections  the newest is refused
//	subscriptions of a connection  MaxSubscriptions      the subscription is refused
//	headers of a message           maxHeaderBytes        the message is refused
//	hw.pub messages of a tenant    paceRate              the gate reads more slowly
//
// The gate has no queues. If a client does not read, the server treats it as a slow consumer.
package gate
