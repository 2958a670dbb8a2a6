// Package sim runs a Go test against a hawser cluster that fails on a schedule. [Start] runs a scenario
// with "hawser sim chaos", and returns the addresses and credentials for the application under test.
// [Cluster.Wait] returns the simulator's report. The guide in deploy/manual/optional/simulator/README.md
// describes the scenarios and has an example.
//
// The package needs the hawser command, but does not link the server into the test. Its subpackages
// implement the simulator and are not public; see DESIGN.md.
//
// # Goroutines
//
// A Cluster has one goroutine that waits for the command, plus those of exec.Cmd that copy its output.
// They have ended when [Cluster.Wait] or [Cluster.Close] returns.
package sim
