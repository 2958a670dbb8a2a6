// Package bare provides the minimal servers that bench compares with hawser. They implement
// only the connect, subscribe and publish commands, with one write per message and
// subscriber.
//
// ServeGWS represents a typical server built on a WebSocket library. ServeEpoll uses no
// library and provides a lower bound on cost. Both trust their clients, so they listen only
// on loopback.
package bare
