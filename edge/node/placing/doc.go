// Package placing decides which node serves a session, and moves sessions to other nodes.
package placing
