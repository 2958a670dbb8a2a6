// Package follow tells an operator, live, what happens on this node to a user, a session or a
// channel. While nothing is followed it costs nothing: it holds no list and has no timer.
//
// The node that the operator asks says every few seconds that it still looks. Where it does not,
// because it died or was cut off, the following ends by itself.
//
// # Goroutines
//
// Run has none of its own. Happenings come from the goroutines of actors, which only append to
// a list.
//
// # Limits and their overflows
//
//	things followed     16 at a time   a further one is refused, and the operator told
//	happenings waiting  500 of each    further ones are left out, and their number told
package follow
