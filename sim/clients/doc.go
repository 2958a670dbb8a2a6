// Package clients generates the workload for a simulated cluster: clients that use the
// production SDK, hostile clients, and backends that publish through NATS. Tiers S1 and S3
// share this package, so their events have the same meaning. Tier S0 uses its tenants,
// channels and channel rules.
//
// The clients of package testbed/subscriber have a different job: each follows one channel and reports
// to a ledger. The clients here also publish, follow several channels, take their random choices from
// the run's seed, and record the sockets, sessions and positions that package check needs. Both packages
// use the Go SDK. Hostile clients write their own frames, because no library sends invalid ones.
//
// # Terms
//
//   - A crowd is the group of clients defined by one `clients` line in a scenario.
//   - A slot is one client number in a crowd. If sessions have a limited lifetime,
//     successive clients occupy the same slot.
//   - A hostile client repeatedly ignores pings, forges tokens or violates RFC 6455.
//     Scenarios use hostile clients to verify that other clients are unaffected.
//   - An app is a backend connected to NATS. Each of its writer goroutines publishes to a
//     separate set of channels.
//   - A confirming app publishes through every entrance, which is the HTTP API or the NATS port
//     of one node, and records the confirmations.
//   - A fresh channel has had no subscriber before. Its first subscriber asks a partner, which
//     is a client of another node, to publish to it immediately.
//   - An updater makes random updates to the state channels that a slot's clients watch.
//     Package event describes the keys.
//   - An answerer is a backend that streams answers into state channels through the
//     application API.
//
// # Goroutines
//
// A client runs a goroutine if it publishes, has a limited lifetime or is hostile. Each
// hostile connection has a reader goroutine, and each app has up to 8 writers. A client has
// one goroutine for each state channel and one for its updater. An answerer has one for
// each state channel. A client that uses fresh channels has one more goroutine, and a confirming app
// has one for each entrance. Users.Close waits for all of them. The SDK's goroutines exit when their clients close.
//
// The package records events but does not check them. It sees the cluster only through
// public interfaces, except that it reads the records of state channels from JetStream.
package clients
