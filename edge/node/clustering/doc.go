// Package clustering makes a node a member of its cluster. It joins the cluster, follows the
// placement ring, sends the heartbeats and passes on the cluster's events.
package clustering
