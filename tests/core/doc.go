// Package core tests clusters in which only some nodes run a NATS server.
package core
