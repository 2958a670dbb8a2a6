// Package machine runs complete nodes on the hosts of a simulated network, inside a testing/synctest
// bubble. Packages stack and clustered share it.
//
// A [Machine] is a host with a disk, and a [Process] is one execution of a node on it. A disk is a
// directory, and a crash copies that directory while no goroutine is writing. The NATS stores on a disk can
// also be damaged, or be replaced by an older copy.
//
// # Goroutines
//
// Each Process has one goroutine, which runs the node. Goroutines cannot be killed, so a crash closes
// the node's connections and then stops the node normally. Its later writes go to a directory that is no
// longer used, or are undone. Start, AwaitExit, Kill and End wait for the goroutine.
package machine
