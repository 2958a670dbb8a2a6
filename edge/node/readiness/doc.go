// Package readiness determines whether a node can serve clients. It reports the result to load
// balancers, to other nodes and to the node's own clients.
package readiness
