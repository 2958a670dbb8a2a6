// Package module defines how a client protocol of another product becomes part of a node.
//
// A protocol has one package that implements [Section]. It is registered by adding a field of that
// type to the node's configuration (Config in edge/node/config). The node finds everything else
// through that field: the validation, the implied channel rules, the webhooks, and the [Service]
// with the endpoint, the backend API and the metrics.
package module
