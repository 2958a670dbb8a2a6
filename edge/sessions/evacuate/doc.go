// Package evacuate sends the clients and applications of a node that cannot deliver to nodes
// that can. The rules are in home.Evacuation; this package checks the other nodes and carries
// out the plan.
//
// # Goroutines
//
// Evacuator.Run starts these and waits for them:
//
//   - stepLoop advances the rules and sends invitations.
//   - surveyLoop checks the readiness of the other nodes, but only while this node cannot deliver.
//   - relayLoop closes relays to nodes that are unreachable.
//
// The last two start one goroutine for each node that they check, at most maxChecks at a time.
package evacuate
