// Package acmetest runs Pebble, the ACME test server of Let's Encrypt, inside a test. Its DNS
// server resolves every name to 127.0.0.1, so a test never contacts another machine.
//
// Pebble starts a goroutine that cannot be stopped. Pass Endless to the leak check.
package acmetest
