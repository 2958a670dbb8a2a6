// Package bench implements `hawser bench`, a load generator that measures a hawser server
// from a separate process. It can also start the server under test.
//
// # Terms
//
//   - A target is the server under load. It is hawser, or a server that receives the same
//     load for comparison: a minimal server from package bare, Bun or Centrifugo (product.go).
//   - A scenario is one of connect, idle, fanout, echo and storm. A Run holds the
//     results of one scenario on one target for one case, such as "burst 16".
//   - A peer is one client connection. A swarm is the set of peers in a scenario, divided
//     among event loops. A script handles the messages that peers receive.
//   - A stalled peer stops reading so that the effect on other peers can be measured
//     (stall.go).
//   - A crowd uses several server and client processes to open more connections than the
//     file descriptor limit of one process allows (crowd.go).
//   - A preset is one of the benchmarks cluster, app and scale, which share a runner (preset.go). It has a
//     trial for each target. A trial runs phases, each reported as a Run (trial.go), on a deployment, which
//     is the target's servers (deployment.go). A workload provides the phases and the clients.
//   - The cluster benchmark measures three servers without TLS or history (cluster_phases.go). Its
//     clients, called roamers, reconnect and follow move requests. A visit is one connection of a roamer.
//   - The scale benchmark forms a cluster of any size and checks it through failures and an
//     upgrade (scale.go). Each of its worker processes has a population: roamers, their
//     publishers and their ledger. An audit connects one roamer to that ledger, in hawser's
//     protocol (scale_audit.go) or in Centrifugo's (scale_centrifugo.go).
//   - The app benchmark measures a typical application on three nodes of hawser and of
//     Centrifugo (app.go). It has one population, in the command's own process, whose rooms
//     also have presence (app_clients.go). Its sweep and its saturation raise the rate of
//     publications (app_load.go), and a bare stream shows the limit of JetStream (app_stream.go).
//   - The methods benchmark makes one call at a time (methods.go). It repeats each row of a table
//     (methods_table.go) through each caller: HTTP, NATS, an SDK or Centrifugo's API (methods_callers.go).
//   - A dialect is a client protocol: that of hawser (dialect_native.go), Centrifugo (dialect_centrifugo.go
//     and dialect_json.go), Pusher (dialect_json.go) or the Bun server (product_bun.go). With
//     --dialects, the clients for Centrifugo and Pusher also measure hawser (target_dialects.go).
//   - A meter reads a server's CPU and memory usage from /metrics or /proc (package
//     server).
//   - A stamp is the sequence number and send time at the start of each payload (stamp.go).
//
// # The client
//
// All benchmarks generate their load with the peer. Unlike the clients of package subscriber, it needs
// no goroutine or read buffer of its own, so one machine can hold hundreds of thousands. A roamer adds
// reconnects to it, and an audit adds recovery. Package ledger classifies all deliveries: a peer has a
// ledger.Sequence, and an audit has a ledger.Account for each channel with traffic.
//
// Only the cluster benchmark's drop phase uses the Go SDK, because it measures the SDK's reconnects.
// It must cut both connections of a client that is moving, whereas a subscriber cuts only the newest.
//
// # Interpreting the results
//
// Each payload carries a send timestamp. Latency is the time from that timestamp until the
// read call returns the message, so it includes queueing in this process. If client and
// server share a machine, server CPU per delivery is the more reliable figure. Open-loop
// echo measures from the time that a message was scheduled, even if it was sent later. The
// counts of lost, duplicated and reordered messages are exact, because every peer tracks
// sequence numbers.
//
// To compare the cost of single messages with the bare epoll server, pass --nats "". Both
// servers then receive publications over a WebSocket. Inside hawser, the message still
// makes a round trip through NATS.
//
// With --tls, all servers use the same certificate, and the clients offer one key exchange and
// never resume a session. The server chooses the cipher, which the report names. With --bun or
// --centrifugo, every server receives its publications over a WebSocket. The publisher uses the
// subscribers' protocol, except that it uses hawser's own protocol for Pusher subscribers.
//
// With --stall, all figures except stalled_reset_count describe the peers that keep
// reading. stalled_reset_count is the number of stalled peers that saw a TCP reset. Closing
// a stalled peer with a FIN is also correct but is not counted.
//
// The crowd benchmark checks its connections with a ping command, which is answered by the
// session and not by the transport. Its kernel memory figure covers both ends of each
// connection.
//
// The cluster benchmark assigns clients to nodes round-robin, without health checks. If a
// node refuses a connection, the client tries the next node. The --window flag limits
// concurrent attempts only in the phases where all clients connect simultaneously. After a
// fault, clients wait up to 50 ms as the protocol requires, and the reported reconnect
// times include that delay. The number of relayed sessions comes from the nodes' metrics.
//
// The presets measure memory differently, so their figures cannot be compared. The cluster benchmark sums the
// servers' metrics after a garbage collection and an idle period. The scale benchmark reports the mean of each
// role directly after a collection. The app benchmark forces none, and takes the mean over a phase.
//
// The app benchmark reads the CPU and memory usage of every server, including Redis, from /proc.
// It reports the publications that a crash has lost or repeated, but does not fail because of them.
// Its load balancer skips a node that refuses connections, for clients and for API calls alike.
//
// # Goroutines
//
//   - The command's goroutine drives the scenario and reads the meters.
//   - The poll engine uses one reader goroutine per core, and the goroutine engine uses one
//     per connection. A loop's state is guarded by its mu, so the command's goroutine can
//     also access the peers. swarm.close waits for these goroutines.
//   - A TLS handshake is a coroutine of its loop. It ends at the latest when its peer closes.
//   - Each child process has the goroutines of a testbed.Process, which server.Process.Stop waits for.
//   - The dialLoop and expireLoop goroutines run until roamers.close is called.
//   - A population has two publishLoop goroutines and one goroutine for each unconfirmed
//     publication. population.close waits for them. A timer repeats a failed request for a member
//     list, and does nothing if the connection has ended.
//   - filling.publish, appRun.store and the methods of readMeter wait for the goroutines that they start.
//     The callers of a saturation run until scaleTraffic.finish returns.
//   - Each event stream of the methods benchmark has a goroutine, which methodServers.close waits for.
//   - A bare server's goroutines end with its process. A crowd client reads commands on its
//     main goroutine and exits at the end of its input.
//
// # Queues
//
//   - crowdClient.reports holds one report. Unsolicited reports are dropped if it is full.
//   - roamers.calls holds scheduled dials. It is bounded by the number of clients and the
//     move requests that they receive.
//   - A population skips publications while maxPublishing of the same class are unconfirmed.
//     In the app benchmark, the limit is one publication for each channel, or sweepCallers in a sweep.
//
// # Limits
//
// A target with a non-loopback address requires --i-own-this-target. Every scenario is
// bounded in connections, time and messages. Only TLS 1.3 is supported, and the cluster and
// API benchmarks do not use TLS. The tool rejects a connection count above
// the process's file descriptor limit, unless it can divide the connections among processes.
package bench
