// Package checkup diagnoses a cluster for "hawser doctor" and the console. It relies only
// on responses from the admin API, so "hawser doctor" can also diagnose older nodes.
//
// [State.Findings] lists every symptom. [State.Diagnose] first determines the causes, from direct probes between
// the nodes (causes.go and links.go), and folds the symptoms that they explain under them. A node that
// any other node can reach is never named as having failed.
//
// The package does not send requests, start goroutines or repair anything. Each finding
// refers to the runbook section that explains the fix.
package checkup
