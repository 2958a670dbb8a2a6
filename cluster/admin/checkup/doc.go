// Package checkup diagnoses a cluster for "hawser doctor" and the console. It relies only
// on responses from the admin API, so "hawser doctor" can also diagnose older nodes.
//
// The package does not send requests, start goroutines or repair anything. Each finding
// refers to the runbook section that explains the fix.
package checkup
