// Package machine gives a node its network, which is real or simulated, and opens its ports.
package machine
