// Package zones spreads the replicas of hawser's JetStream streams across failure domains.
// It also reports whether the cluster can survive the loss of a zone.
//
// A node's zone is the value of cluster.zone that it registered in the ring. [Assess] is a
// pure function that predicts the effect of losing each zone. A [Spreader] moves replicas
// between the embedded NATS servers, one replica at a time. Every node calls
// [Spreader.Run], but only the leader moves replicas. The package does not start any
// goroutines.
//
// The package never changes the number of replicas, and it does not move streams that
// belong to applications. It cannot move replicas in an external NATS cluster, because the
// zones of those servers are unknown.
// A move adds a replica before it removes one, so that the stream keeps a spare replica during the copy.
package zones
