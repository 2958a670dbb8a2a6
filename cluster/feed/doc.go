// Package feed keeps a node's copy of a [ring.Table] current and stores it on disk. A node has one
// Feed for the registered tenants and one for the stored settings.
//
// The records contain secrets, so ring updates carry only their hash. If the hash in the ring
// differs from the hash of the node's copy, the Feed reads the records from the node's own Raft
// member. If that member is behind or does not exist, the Feed requests the records that changed
// from another node's peer port. Every node serves its copy, so a node can catch up without a
// quorum. The hash verifies the result, and a mismatch causes a request for all records.
//
// # Goroutines
//
// [Feed.Run] follows the ring. [Open] starts saveLoop, which writes the file, and
// [Feed.Close] waits for it. [Feed.Distribute] starts up to maxParallel goroutines and waits
// for them.
//
// # Limits
//
//	resource        limit             behavior at the limit
//	copies to save  1                 dropped, because saveLoop saves the newest copy
//	one request     fetchTimeout      the next node is asked
//	Distribute      distributeWithin  the remaining nodes are reported and catch up by themselves
package feed
