//go:build race

package transport

// conformanceBytes is the size of the largest message in the conformance suite. Under the
// race detector, 16 MiB messages would be slow and would not cover any additional code.
const conformanceBytes = 1 << 20
