// Package console serves the web console for operators. The console shows cluster health,
// the topology, traffic charts, channels, sessions and the placement ring. It can also
// start drains and rebalances.
//
// The console consists of static files with no build step and no dependencies. Each tab is
// a section of assets/index.html, backed by JavaScript modules in the same directory. The
// package does not start any goroutines.
//
// # Lifetimes
//
// Every request, stream and timer belongs to a Scope (assets/scope.js). A change of the token
// ends the scope of the sign-in, and a change of the address ends that of the page. Pages read
// through a Poll, which marks data that is out of date, receive events through watch, which
// reports interruptions, and make changes through act, which gives each change a deadline.
//
// # Security
//
// The files do not contain any secrets. All data and actions go through the admin API with
// the operator's own token, which the browser stores until the tab is closed. The
// Content-Security-Policy allows the page to load only its own files and to connect only to
// its own origin.
//
// Data is always inserted as text, never as HTML. Invisible and bidirectional control
// characters are shown as escape sequences. This prevents one user ID from being disguised
// as another.
package console
