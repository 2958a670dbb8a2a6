// Package routes tests backend routes from end to end: SDK clients call a node, which forwards
// their calls to a real gRPC service or to NATS.
package routes
