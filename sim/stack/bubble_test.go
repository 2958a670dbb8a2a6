//go:build slow

package stack

import (
	"testing"
	"time"
)

func TestInBubble(t *testing.T) {
	var passed time.Duration
	real := time.Now()
	if err := inBubble(func() {
		began := time.Now()
		<-time.After(24 * time.Hour)
		passed = time.Since(began)
	}); err != nil {
		t.Fatal(err)
	}
	if passed != 24*time.Hour || time.Since(real) > time.Hour {
		t.Errorf("got %v of virtual time, want a day", passed)
	}
}
