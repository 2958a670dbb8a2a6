// Package appserver serves the application API on a node, over NATS, HTTP and gRPC. The backend APIs
// of other products are gateways to the same server.
package appserver
