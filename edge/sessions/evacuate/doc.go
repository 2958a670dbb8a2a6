// Package evacuate moves clients and backends from a node that cannot deliver messages to
// nodes that can. The rules are in home.Evacuation. This package checks the other nodes and
// carries out the resulting plan.
//
// # Goroutines
//
// Evacuator.Run runs three loops and waits for them:
//
//   - stepLoop evaluates the rules and invites clients to move.
//   - surveyLoop checks the readiness of the other nodes while this node cannot deliver
//     messages.
//   - relayLoop closes connections that are relayed to unreachable nodes.
//
// surveyLoop and relayLoop each start one goroutine for every node that they check, up to
// maxChecks at a time.
package evacuate
