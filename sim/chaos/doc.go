// Package chaos implements simulator tier S3, which runs real hawser processes on the local
// machine. It uses real sockets, disks, signals and time. It exercises the kernel behavior
// that other tiers only model, so its runs are not reproducible.
//
// # Terms
//
//   - Programs lists the binaries that a run starts.
//   - A machine is a node of a testbed.Cluster, which assigns the addresses and starts the processes.
//   - A broker is a NATS server that runs in its own process.
//   - The front is the load balancer through which the user's own application reaches the nodes.
//   - The Network, from package testbed/proxy, carries the traffic between all of these.
//
// # Proxied traffic
//
//	client → node  in memory on the client side, so each client uses one descriptor
//	node → node    through the peer port published in the ring; the hello identifies the sender
//	node → NATS    through a dedicated port for each pair
//	NATS → NATS    through a dedicated port for each pair
//	node → node    for the routes of embedded NATS servers, if the scenario says "proxied": through the
//	               advertised route port; the server ID identifies the sender
//
// Backends, the admin endpoint, /readyz and /metrics bypass the Network. The run uses them
// to observe the cluster, as an operator would on a management network.
//
// # Fault injection
//
//	F1 to F14           Network rules
//	F17, F61 to F69     hostile clients on real sockets
//	F20, F21, F28, F29  SIGKILL, then a restart with the disk state that the fault specifies;
//	                    "power" first disconnects the machine from the network
//	F22                 SIGSTOP and SIGCONT
//	F30                 a second process on a copy of the disk; the older process exits
//	                    and is restarted, as a service manager would do
//	F50, F51, F52, F55  SIGKILL or SIGSTOP of NATS servers, a partition, or the JetStream API
//	F80                 SIGTERM, then a restart with Programs.Next
//
// # Goroutines
//
// Run waits for the goroutines of the packages driver, testbed and testbed/proxy, and for those of
// the front, which has one for each listener and two for each connection.
//
// # Safety
//
// A run always stops its child processes. On Linux, they also exit if the run itself is
// killed, which leaves only a temporary directory named hawser-testbed-*. The package listens
// only on loopback and needs no privileges. It does not check guarantees; package check
// does.
package chaos
