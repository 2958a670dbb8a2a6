// Package routing finds the channels that two nodes of a cluster route differently.
//
// A channel's route is where its publications and updates go: nowhere but to its subscribers, to
// other regions as well, to a history stream, to a state stream, or to a home in another region.
// Subscribers receive only what takes the route of their own node. A node's channel rules determine
// its routes.
//
// Each node announces its [Table] and its [Progress] to the others, and [Compare] turns their announcements into
// [Conflicts]. The package has no goroutines and performs no I/O.
package routing
