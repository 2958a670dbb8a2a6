package api

import "time"

// The possible uses of a TLS session ticket key.
const (
	TicketSeals = "seals" // the key encrypts new tickets and decrypts the tickets that it encrypted
	TicketNext  = "next"  // the key will encrypt new tickets once all nodes have received it
	TicketOpens = "opens" // the key only decrypts the tickets that it encrypted earlier
)

// TicketKeys lists the shared TLS session ticket keys, which let clients resume a TLS
// session on any node.
type TicketKeys struct {
	// Generation is the number of times that the keys have changed.
	Generation uint64 `json:"generation"`
	// Keys lists the keys, starting with the one that encrypts new tickets.
	Keys []TicketKey `json:"keys"`
	// Behind lists the nodes that are not yet using these keys, according to the server
	// that handled the request.
	Behind []string `json:"behind"`
	// Source identifies the responding node.
	Source Source `json:"source"`
}

// TicketKey describes a TLS session ticket key without revealing the key material.
type TicketKey struct {
	// ID identifies the key.
	ID string `json:"id"`
	// Use is "seals" for the key that encrypts new tickets, "next" for its successor, and
	// "opens" for a key that only decrypts older tickets.
	Use string `json:"use"`
	// Made is when the key was created.
	Made time.Time `json:"made"`
}
