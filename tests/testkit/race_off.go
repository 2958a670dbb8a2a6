//go:build !race

package testkit

// RaceEnabled reports whether this program has the race detector.
const RaceEnabled = false
