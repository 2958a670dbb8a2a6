// Package simulator tests the simulator and benchmark commands that start clusters of real nodes.
package simulator
