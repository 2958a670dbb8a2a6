// Package private is hawser's only access to the unexported fields of nats-server. ../INTERNALS.md gives the
// reason for each field, and names the test of its behavior.
//
// fields.go declares the fields. No other package can declare one, and a rule in tests/rules keeps reflect and unsafe
// out of the rest of the fabric. The checks at startup therefore cover every field that hawser uses.
//
// The owner of a field is passed as a pointer to its struct. The package takes no lock by itself, and starts no
// goroutines.
package private
