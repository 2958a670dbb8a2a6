// Package upgrade replaces the binary of a running node while its client sockets stay open. See
// "In-place upgrades" in edge/transport/DESIGN.md.
//
// A [Process] holds the node's state between two binaries. A [Handover] exists before any component
// is opened, and tells the components what they inherit and how to close. The [Upgrader] is opened
// after the components that it pauses. It checks the new binary, hands the node over in the old
// process, and adopts the connections in the new one.
package upgrade
