//go:build !race

package testkit

// RaceEnabled reports whether the program was built with the race detector.
const RaceEnabled = false
