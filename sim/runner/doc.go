// Package runner runs one simulator scenario with one seed and checks the result. See sim/DESIGN.md for
// the packages that it combines.
//
// A [Simulation] combines a scenario, a seed, the user's configuration and the [Runner] of a tier. It
// first makes a plan, which selects the settings that the tier uses, adapts the scenario to them, and
// lists what the run replaces. If the tier cannot model the user's cluster, nothing runs.
//
// This package does not start any goroutines, and it does not read the clock, files or the
// environment. All randomness is derived from the seed.
package runner
