// Package rtt measures the round-trip time of pings to clients, grouped by tenant and
// network.
//
// A round trip starts when the node creates a ping and ends when it reads the pong. The
// ping carries its own timestamp, so connections do not need to store the time.
//
// A client's network is the /16 prefix of its IPv4 address or the /32 prefix of its IPv6
// address. A network roughly corresponds to one internet service provider. A group consists of
// the clients that share a tenant and a network. There are at most 64 groups; see Other.
//
// The package only takes measurements. Package health compares the measurements that all
// nodes report in their heartbeats.
//
// A Meter is safe for concurrent use and does not start any goroutines. Pong is called for
// every response and does not take a lock.
package rtt
