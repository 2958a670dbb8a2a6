// Package drain removes the clients from a node that is stopping, and accepts requests to restart it.
package drain
