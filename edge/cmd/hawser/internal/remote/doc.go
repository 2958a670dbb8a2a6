// Package remote connects commands to a cluster through the admin API of any node. [Access]
// holds the connection settings from flags and the environment. [View] builds a command
// that sends a request and prints the response, and [Change] builds a command that modifies
// the cluster.
package remote
