//go:build slow && !linux

package stored

import "testing"

// birthTime returns 0, because a node records birth times only on Linux.
func birthTime(*testing.T, string) int64 { return 0 }
