//go:build !race

package transport

// conformanceBytes is the largest message of the conformance suite:
// Autobahn's.
const conformanceBytes = 16 << 20
