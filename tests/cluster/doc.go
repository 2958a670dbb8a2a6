// Package cluster tests hawser's main job with real processes and sockets. Three core nodes and one
// client node deliver a channel with history to clients of every protocol, while nodes are upgraded in
// place and killed.
//
// The package runs beside compilers and other tests, so it asserts no speed. It checks order,
// completeness and eventual recovery, and its timeouts only end a test that hangs. It needs no
// program except the go command. In-place upgrades require Linux, and are skipped on other systems.
package cluster
