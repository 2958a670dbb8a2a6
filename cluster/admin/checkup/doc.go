// Package checkup diagnoses a cluster for hawser doctor and the console. It works only with
// responses from the admin API, so the command can also diagnose older nodes.
//
// The package sends no requests, starts no goroutines and repairs nothing. Each finding
// refers to the runbook section that explains the fix.
package checkup
