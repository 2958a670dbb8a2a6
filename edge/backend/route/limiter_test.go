package route

import (
	"errors"
	"fmt"
	"testing"

	"hawser/tests/testkit"
)

// fill acquires slots until a request is rejected, and returns the number of slots
// acquired.
func fill(l *Limiter, stream bool, caller func(i int) Caller) (n int) {
	for ; l.Acquire(caller(n)) == nil; n++ {
		if stream && l.checkStream(caller(n)) != nil {
			l.Release(caller(n))
			break
		}
	}
	return n
}

func TestLimiterLeavesSlotsForOthers(t *testing.T) {
	oneUser := func(i int) Caller { return Caller{"demo", "eve", fmt.Sprint(i)} }
	anonymous := func(i int) Caller { return Caller{"demo", "", fmt.Sprint(i)} }
	manyUsers := func(i int) Caller { return Caller{"demo", fmt.Sprint(i), "s"} }
	for _, test := range []struct {
		caller         func(int) Caller
		limit          Limit
		calls, streams int
		other          Caller
	}{
		{oneUser, LimitUser, 501, 334, Caller{"demo", "ann", "a"}},
		{func(int) Caller { return anonymous(0) }, LimitUser, 501, 334, Caller{"demo", "", "a"}},
		{anonymous, LimitAnonymous, 800, 667, Caller{"demo", "ann", "a"}},
		{manyUsers, LimitTenant, 900, 819, Caller{"acme", "0", "a"}},
	} {
		for stream, want := range map[bool]int{false: test.calls, true: test.streams} {
			var rejected Limit
			l := NewLimiter(1000, func(limit Limit) { rejected = limit })
			if got := fill(l, stream, test.caller); got != want || rejected != test.limit {
				t.Errorf("%s, streams %v: got %d slots and limit %q, want %d", test.limit, stream, got, rejected, want)
			}
			if err := l.Acquire(test.other); err != nil || l.checkStream(test.other) != nil {
				t.Errorf("%s, streams %v: another caller was rejected: %v", test.limit, stream, err)
			}
			if err := l.Acquire(test.caller(0)); stream && err != nil {
				t.Errorf("%s: streams left no slot for a unary call: %v", test.limit, err)
			}
		}
	}
}

func TestLimiterNeverExceedsItsSlotsAndForgetsCallers(t *testing.T) {
	random := testkit.Random(t)
	for range 50 {
		slots := 1 + random.IntN(30)
		l := NewLimiter(slots, nil)
		var holders []Caller
		for range 200 {
			c := Caller{fmt.Sprint(random.IntN(3)), []string{"", "ann", "bob"}[random.IntN(3)], fmt.Sprint(random.IntN(4))}
			if err := l.Acquire(c); err == nil {
				holders = append(holders, c)
			} else if len(holders) == 0 {
				t.Fatalf("an unused limiter of %d slots rejected a call: %v", slots, err)
			}
			if len(holders) > slots {
				t.Fatalf("%d calls hold %d slots", len(holders), slots)
			}
			if random.IntN(3) == 0 {
				l.Release(holders[0])
				holders = holders[1:]
			}
		}
		for _, c := range holders {
			l.Release(c)
		}
		if l.slots.Used() != 0 || l.slots.Keys() != 0 {
			t.Fatalf("%d slots and %d groups are left", l.slots.Used(), l.slots.Keys())
		}
	}
}

func TestLimiterUsesTheTenantsOwnError(t *testing.T) {
	own, rejected := errors.New("own"), 0
	for tenant, want := range map[string]error{"registered": own, "other": limitErrors[LimitTenant]} {
		l := NewLimiter(100, func(Limit) { rejected++ })
		l.RefuseTenant = func(tenant string, calls int) error {
			if tenant == "registered" && calls == 90 {
				return own
			}
			return nil
		}
		calls := fill(l, false, func(i int) Caller { return Caller{tenant, fmt.Sprint(i), "s"} })
		if err := l.Acquire(Caller{tenant, "ann", "s"}); calls != 90 || err != want {
			t.Errorf("%s: got %d calls and %v, want 90 and %v", tenant, calls, err, want)
		}
	}
	if rejected != 2 {
		t.Errorf("got %d rejections, want the 2 of the other tenant", rejected)
	}
}
