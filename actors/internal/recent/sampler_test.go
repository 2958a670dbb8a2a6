package recent

import (
	"fmt"
	"testing"
)

func TestSamplerLimitsEachSecond(t *testing.T) {
	var s Sampler
	accepted := func(second int64, tenants, names int) (n int) {
		for i := range 20_000 {
			if s.Accept(fmt.Sprint(i%tenants), fmt.Sprint(i%names), second, func() bool { return true }) {
				n++
			}
		}
		return n
	}
	if s.Accept("0", "0", 1, func() bool { return false }) {
		t.Error("an unwanted name was accepted")
	}
	got := [...]int{accepted(1, 1, 1), accepted(2, 1, 1), accepted(3, 1, 20_000), accepted(3, 20_000, 1)}
	if want := [...]int{1, 1, MaxNotedNames, (MaxNotedTenants - 1) * MaxNotedNames}; got != want {
		t.Errorf("accepted %v names, want %v", got, want)
	}
}
