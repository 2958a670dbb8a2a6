// Package console serves the web console for operators. The console shows cluster health,
// the topology, traffic charts, channels, sessions and the placement ring. It can also
// start drains and rebalances.
//
// The console consists of static files with no build step and no dependencies. Each tab is
// a section of assets/index.html, backed by JavaScript modules in the same directory. The
// package starts no goroutines.
//
// # Security
//
// The files contain no secrets. All data and actions go through the admin API with the
// operator's own token, which the browser keeps until the tab is closed. The
// Content-Security-Policy allows the page to load only its own files and to connect only to
// its own origin.
//
// Data is always inserted as text, never as HTML. Invisible and bidirectional control
// characters are shown as escapes, so that one user ID cannot impersonate another.
package console
