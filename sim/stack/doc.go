// Package stack implements simulator tier S1. It runs the same components as `hawser
// serve`, including the real Raft, NATS, WebSocket and actor code, on a simulated network
// in virtual time. Clients use the real SDK.
//
// # Terms
//
//   - A bubble is an isolated group of goroutines created by testing/synctest. Its clock
//     jumps to the next timer whenever all of them are blocked.
//   - A world is one cluster in a bubble, or several linked regions. Package driver runs it.
//   - A machine is a network host with a disk.
//   - A broker is the NATS server of a cluster, which has its own host.
//   - An impairment is an active network fault between two groups of hosts.
//
// # Differences from production
//
//   - Nodes use the goroutine engine, because the poll engine needs file descriptors.
//   - A cluster has only one NATS server, because the routes of an unpatched nats-server
//     would bypass the simulated network. Package clustered tests clustered NATS.
//   - Disks are directories, on a memory file system if one is available. A crash copies
//     the directory while no goroutine is writing.
//   - Goroutines cannot be killed. A crash therefore closes the node's connections and then
//     stops the node normally. Any later writes by that node go to a directory that is no
//     longer used.
//   - The jitter detector is off unless the scenario uses "ragged" or "random". The
//     detector's echo messages and Raft's heartbeats account for about 90% of the messages
//     between idle nodes.
//
// # Goroutines
//
// All goroutines run inside the bubble, which waits for them to exit. A goroutine leak in a
// node therefore fails the run.
//
// # Limits
//
// A process can run only one simulation at a time. `hawser sim` starts a new process for
// each run, because libraries keep timers in package-level pools, and using a timer from
// another bubble is a fatal error.
package stack
