package handover

import (
	"errors"
	"math"
	"testing"
)

func TestCheckResources(t *testing.T) {
	if err := CheckResources(1 << 20); err != nil {
		t.Errorf("a small state: %v", err)
	}
	if err := CheckResources(math.MaxInt64); !errors.Is(err, ErrUnsupported) {
		t.Errorf("a state that exceeds the memory: got %v, want ErrUnsupported", err)
	}
}
