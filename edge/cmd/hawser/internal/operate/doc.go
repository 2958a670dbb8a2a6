// Package operate implements the commands that inspect and manage a cluster. Most of them
// use the admin API of any node. The exceptions are "raft inspect" and "raft recover", which
// work on the files of a stopped node.
//
// The cluster makes all placement decisions. A typical command sends one request, prints
// the response, and optionally waits for the operation to finish.
package operate
