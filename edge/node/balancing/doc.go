// Package balancing responds to the load balancers in front of a node. It serves the health checks,
// agent checks and xDS on edge.balancer_listen, and tells load balancers to avoid a full node.
package balancing
