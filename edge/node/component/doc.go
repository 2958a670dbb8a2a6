// Package component defines what a node expects of its components, and runs a list of them.
//
// A component is a value that a constructor has built from an [Env] and from the components that it
// depends on. It registers its metrics in that constructor. Everything else is optional: a
// component implements the interfaces of this package that it needs, and [List] calls them.
//
// # Goroutines
//
// [List.Run] starts one goroutine for each Runner and ServingRunner. [Lifetime.Wait] waits for
// these goroutines, and for those that components have started with [Lifetime.Go].
package component
