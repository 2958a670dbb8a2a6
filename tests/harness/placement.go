package harness

// NoRelays is a flag that makes each node serve the clients that it accepts. Use it if a test
// connects to a particular node and relies on the session being there.
//
// On a busy machine, scheduling delays reduce a node's health. By default, that node then relays
// some of its clients to other nodes, and they lose their connections if one of those fails.
const NoRelays = "--cluster.placement=accept"
