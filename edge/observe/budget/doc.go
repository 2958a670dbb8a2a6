// Package budget watches how many goroutines a node has. Each costs memory, and one that never
// ends keeps all that it refers to.
//
// The node's parts say how many they need now; a constant covers what does not depend on
// clients. What is there beyond that is the excess. While it stays above a bound, the package
// names the functions that hold the most: in the log, in Troubles, which heartbeats take to all
// voters for `hawser doctor`, and a recording of some seconds shows what they do, and what
// makes more of them.
//
// # Cost
//
// Counting takes no time. Looking who holds goroutines, and recording, happen only while there
// are too many:
//
//	what                             limit                     beyond it
//	goroutines that are looked at    mostLooked                they are not named, nor recorded
//	looks at them                    one each lookAgain        the last one stands
//	recordings                       one each recordAgain      there is none
//	bytes of a recording             mostRecorded              it is not kept
//	recordings that are kept         recordingsKept            the oldest is removed
//
// # Goroutines
//
// Run is the only one.
package budget
