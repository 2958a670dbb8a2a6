// Package clientv1 contains the messages exchanged between a client and hawser. The code is
// generated from client.proto.
//
// Package codec implements the wire encodings, and PROTOCOL.md specifies the behavior.
// Released messages may gain fields, but field numbers are never reused.
package clientv1
