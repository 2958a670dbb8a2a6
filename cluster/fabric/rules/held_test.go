package rules

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric/routing"
	"hawser/cluster/fabric/status"
)

func TestHoldForLeaders(t *testing.T) {
	start := time.Now()
	for name, c := range map[string]struct {
		end  func(*heldWrites) (now time.Time)
		want string
	}{
		"released":         {func(h *heldWrites) time.Time { h.awaitLeadersUntil(time.Time{}); return start }, "ab"},
		"the node is lost": {func(*heldWrites) time.Time { return start.Add(2 * maxHoldTime) }, "ab"},
		"a rule change begins": {func(h *heldWrites) time.Time {
			h.begin(nil, make(routing.Table, 1))
			h.awaitLeadersUntil(time.Time{})
			return start
		}, "!a!b"},
	} {
		h, got := new(heldWrites), ""
		h.bytes.Capacity = 100
		h.awaitLeadersUntil(start.Add(maxHoldTime))
		for _, write := range []string{"a", "b"} {
			h.add("acme", 1, func(err *status.Error) {
				if err != nil {
					got += "!"
				}
				got += write
			})
		}
		h.resumeDue(start)
		if got != "" {
			t.Errorf("%s: resumed %q during the hold", name, got)
		}
		h.resumeDue(c.end(h))
		if got != c.want || h.leadersDue.Load() != nil {
			t.Errorf("%s: resumed %q and holds until %v, want %q and no hold", name, got, h.leadersDue.Load(), c.want)
		}
	}
}

func TestHeldWritesAreBounded(t *testing.T) {
	h := new(heldWrites)
	h.bytes.Capacity = 3000
	h.begin(nil, make(routing.Table, 1))
	var got []string
	for _, tenant := range []string{"flood", "flood", "other"} {
		h.add(tenant, h.bytes.Capacity/3, func(err *status.Error) {
			got = append(got, fmt.Sprint(tenant, " ", err == status.ErrRuleChanging))
		})
	}
	if len(got) != 1 {
		t.Errorf("got %v, want one refusal", got)
	}
	h.resumeDue(time.Now().Add(maxHoldTime))
	if !slices.Equal(got, []string{"flood true", "flood true", "other true"}) {
		t.Errorf("got %v, want three refusals", got)
	}
}
