// Package bare provides the minimal servers that bench compares with hawser. They implement
// only the connect, subscribe and publish commands, and make one write for each message to
// each subscriber.
//
// ServeGWS represents a typical server built on a WebSocket library. ServeEpoll uses no
// library and provides a lower bound on cost. Both trust their clients, so they listen only
// on loopback.
package bare
