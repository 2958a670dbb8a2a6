// Package manual runs the examples in deploy/manual against real nodes, and verifies that every
// code block of the manual is accounted for. It contains only tests.
package manual
