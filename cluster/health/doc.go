// Package health judges nodes by what the voters see of them. It decides how much
// of a node's weight counts, which changes slowly and reversibly, and whether a node
// is dead, which is quick but needs a confirmation by others.
//
// # Vocabulary
//
//   - Beat: a heartbeat that arrived. A beat is fresh for two intervals.
//   - Raw score: how well a node is at this moment, 0 to 1. Score: its average over
//     time.
//   - Level: the health in the ring: 0, 250, 500, 750 or 1000 permille.
//   - Deadband: how far a score must pass the border between two levels to count.
//   - Dwell: how long a level is kept before it may rise. Damping doubles it.
//   - Suspect: a node that missed heartbeats. Raised: a node that just became one.
//   - Undisturbed: how long this voter has listened with NATS and without a pause.
//   - Window: 20 s of round trips, in four steps of 5 s. The jitter detector compares
//     each with the baseline, which it learns from clean windows.
//   - Cap: the highest health that the jitter detector allows a node.
//   - Retry: a cap is raised without a verdict, so that the node gets clients and samples.
//   - Release: what a node runs: its program's version, or what the operator calls it.
//   - Odd: a round trip so long that a window of such ones would be abnormal.
//
// # Parts
//
// Score, Steps, Suspicion, Gate, Jitter, Releases and Budget are values with one rule each.
// Detector joins them: it takes heartbeats, results of probes and votes, and each
// Tick returns the effects that the caller carries out. Echoes runs on the node that
// is judged, and decides how often it measures a round trip.
//
// # Goroutines
//
// None. The package has no clock, lock, randomness or I/O: time is an argument that
// never goes back. One goroutine at a time may use a Detector; cluster/detector
// guards it.
//
// # What it refuses to do
//
// It evicts no node: it asks for a confirmation, and cluster/detector counts the
// votes. It asks for none while this voter may itself be the cause, see Gate. Health
// never takes the last node out of the ring, and never more than a third of them.
package health
