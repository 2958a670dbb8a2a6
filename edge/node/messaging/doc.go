// Package messaging connects a node to NATS. It opens the fabric, passes received messages to the actors, and
// maintains the replicas of the JetStream streams. It also finds slow core nodes, and gives up the node's leader roles
// if the node is slow, has a broken link or has a disk that does not work.
package messaging
