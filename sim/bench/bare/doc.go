// Package bare has the servers that bench puts beside hawser: the protocol's connect,
// subscribe and publish, one write a message and subscriber, and nothing else. ServeGWS
// is what an application writes itself on a WebSocket library, ServeEpoll the floor.
// They listen on loopback only, as they trust their clients.
package bare
