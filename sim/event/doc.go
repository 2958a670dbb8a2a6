// Package event defines the events of a simulator run. Events record the injected faults
// and everything that clients, applications and operators observed. Checkers, traces and
// reports use only events. The same checks therefore apply to every tier and cannot depend
// on the internals of the code under test.
//
// A [Log] numbers each [Event] and passes it to its sinks. The comment on each [Kind] lists
// the fields that it uses. A [State] derives the current nodes, clients and faults from the
// events so far.
//
// A fault ID such as "F20" identifies a type of fault in events and reports. [ClassOf] maps
// it to the part of the system that the fault affects. The IDs are listed in
// deploy/manual/operate/simulator.md.
//
// The package starts no goroutines. [Log.Add] is safe for concurrent use, but each State
// must be used by a single sink. The only history that a State retains is the last 16
// minutes of faults.
package event
