// Package fault injects a scenario's faults into a simulated cluster. The seed determines
// every choice that the scenario leaves to chance, such as exact times and targets, so the
// seed is enough to repeat a run.
//
// [NewSchedule] computes the time of each step before the run. [Drive] executes the
// schedule against a [World], which each simulator tier implements. When a step is due,
// Drive resolves targets such as "leader" and passes the resulting [Fault] to the World.
// [Freeze] converts the faults of a finished run into a scenario without randomness.
//
// Some faults are composed of simpler faults, called parts. For example, a "flap" fault is
// a series of "cut" faults. A part's ID is its parent's ID followed by a dot and a number.
//
// # Randomness
//
// Each step has its own random number generator, seeded from the run's seed and the step's
// text. Adding a line to the scenario or extending the run therefore does not change the
// other steps. A fault with randomly chosen targets never disables a majority of the
// voters.
//
// # Concurrency
//
// Drive runs on the caller's goroutine and uses only the World's clock. If the World is
// [Overlapping], each slow operation runs on its own goroutine, and Drive waits for those
// goroutines before returning.
package fault
