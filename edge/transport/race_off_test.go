//go:build !race

package transport

// conformanceBytes is the size of the largest message in the conformance suite. It is the
// size that Autobahn uses.
const conformanceBytes = 16 << 20
