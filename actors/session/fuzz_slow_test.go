//go:build slow

package session

import (
	"math/rand/v2"
	"testing"
)

// TestSessionRandomWalk runs the fuzz target on random input as part of the regular tests.
func TestSessionRandomWalk(t *testing.T) {
	// An unsubscribe command releases an approved update that was waiting behind the subscribe command.
	newSessionFuzz(t).run([]byte{
		0, 119, 242, 184, 4, 57, 254, 112, 247, 69, 122, 41, 81, 185, 191, 87, 28, 151, 233, 218, 101, 58,
		108, 148, 13, 68, 188, 16, 12, 214, 233, 75, 52, 249, 94, 247, 134, 191, 128, 47, 165, 117, 25, 204, 18, 48,
		172, 215, 111, 170, 210, 168, 247, 169, 208,
	})
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		script := make([]byte, 50+random.IntN(200))
		for i := range script {
			script[i] = byte(random.IntN(256))
		}
		newSessionFuzz(t).run(script)
		if t.Failed() {
			t.Fatalf("script %v", script)
		}
	}
}
