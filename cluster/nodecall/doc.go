// Package nodecall sends typed requests to other nodes of the cluster.
//
// A [Method] declares a call once: its name and the encodings of its request and response. Both the
// caller and the handler use that declaration. A [Transport] carries the bytes, and there are two:
//
//   - [OverNATS] is the usual one. The name is a subject in which "*" stands for the node's ID.
//   - membership.Member.CallPeer uses the peer port, for data that must not pass through NATS, such
//     as private keys. The name is a path.
//
// Names and encodings are part of the protocol between releases, so they must not change. A node
// that lacks a call causes [ErrNotServed] on either transport.
//
// The package does not retry and sets no timeout. Only [All] starts goroutines, and it waits for them.
package nodecall
