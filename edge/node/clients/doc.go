// Package clients serves a node's client port. It configures the transport server, and forwards
// commands to event streams on other nodes.
package clients
