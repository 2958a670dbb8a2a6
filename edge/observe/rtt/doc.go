// Package rtt measures how long clients take to answer pings, by tenant and network.
//
// # Vocabulary
//
//   - Round trip: from the ping that a node makes to the pong that it reads. The ping
//     carries the time, and so a connection needs no room for it.
//   - Network: that of the client's address, a /16, or a /32 for IPv6: about one provider.
//   - Group: the clients of one tenant and network. There are 64 at most; see Other.
//
// # Goroutines
//
// None. Any goroutine may call a Meter. Pong, which each answer calls, takes no lock.
//
// # What it refuses to do
//
// It judges nothing: package health compares what the heartbeats of all nodes report.
package rtt
