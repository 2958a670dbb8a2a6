// Package journaling records a node's connections in the session journal, registers the node again
// when its segment has been sealed, and finds out why connections have ended.
package journaling
