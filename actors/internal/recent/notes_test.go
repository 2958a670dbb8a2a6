package recent

import (
	"fmt"
	"testing"
)

func TestNotesAreBoundedPerTenant(t *testing.T) {
	var n Notes[int]
	count := func(v *int) { *v++ }
	total := func(tenant string) (sum int) {
		n.Each(tenant, func(_, _ string, v *int) { sum += *v })
		return sum
	}
	n.Update("quiet", "a", count)
	for i := range 1000 {
		n.Update("busy", fmt.Sprint(i), count)
		n.Update("busy", "frequent", count)
	}
	if quiet, busy := total("quiet"), total("busy"); quiet != 1 || busy != 1000+MaxNotedNames-1 {
		t.Errorf("got the totals %d and %d", quiet, busy)
	}
	for i := range 2 * MaxNotedTenants {
		n.Update(fmt.Sprint(i), "a", count)
	}
	if got := total(""); got != MaxNotedTenants {
		t.Errorf("got the total %d, want %d", got, MaxNotedTenants)
	}
}
