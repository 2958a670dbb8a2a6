// Package sessions runs a node's actor system, which serves the client sessions, and the presence
// service that the actors use.
package sessions
