package fair

import (
	"slices"
	"testing"

	"hawser/tests/testkit"
)

// fill adds items of cost 1 until the key is refused, and returns the amount that the key holds.
func fill(c *Counter[int], key int, s Share) int {
	for c.Admits(key, 1, s) {
		c.Add(1, key)
	}
	return c.Held(key)
}

func TestSharesOfSuccessiveKeys(t *testing.T) {
	for _, test := range []struct {
		share    Share
		capacity int
		want     []int
	}{
		{Share{Num: 1, Den: 2}, 100, []int{50, 25, 13, 6, 3, 2, 1, 0}},
		{Share{Num: 9, Den: 10}, 1000, []int{900, 90, 9, 1, 0}},
		{Share{Num: 3, Den: 4}, 3, []int{3, 0}},
		{Share{Num: 3, Den: 4, Spare: 1}, 3, []int{2, 1, 0}},
		{Share{Num: 1, Den: 2, Min: 20, Max: 30}, 100, []int{30, 30, 20, 20, 0}},
		{Fixed(40), 100, []int{40, 40, 20, 0}},
	} {
		c := Counter[int]{Capacity: test.capacity}
		var got []int
		for key := range test.want {
			got = append(got, fill(&c, key, test.share))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%+v of %d: got %v, want %v", test.share, test.capacity, got, test.want)
		}
	}
}

// TestCounterProperties takes and releases items at random. A key is refused only if the capacity
// or its share is used up, and it never exceeds either, except that its first item may exceed its share.
func TestCounterProperties(t *testing.T) {
	random := testkit.Random(t)
	for range 300 {
		s := Share{Num: 1 + random.IntN(9), Min: random.IntN(2) * random.IntN(20)}
		s.Den = s.Num + random.IntN(5)
		c := Counter[int]{Capacity: 1 + random.IntN(200)}
		var items [4][]int
		var held [4]int
		used := 0
		for range 300 {
			key, cost := random.IntN(len(items)), 1+random.IntN(10)
			available, after := c.Capacity-used+held[key], held[key]+cost
			fits := used+cost <= c.Capacity
			switch {
			case len(items[key]) > 0 && random.IntN(3) == 0:
				cost, items[key] = -items[key][0], items[key][1:]
			case c.Admits(key, cost, s):
				if !fits || held[key] > 0 && after > s.Min && (after-1)*s.Den >= available*s.Num {
					t.Fatalf("%+v: a key was admitted to hold %d of the available %d", s, after, available)
				}
				items[key] = append(items[key], cost)
			case fits && (held[key] == 0 || after <= s.Min || after*s.Den <= available*s.Num):
				t.Fatalf("%+v: a key was refused %d of the available %d", s, after, available)
			default:
				continue
			}
			c.Add(cost, key)
			if held[key], used = held[key]+cost, used+cost; c.Held(key) != held[key] || c.Used() != used {
				t.Fatalf("got %d held and %d used, want %d and %d", c.Held(key), c.Used(), held[key], used)
			}
		}
		for key, n := range held {
			c.Add(-n, key)
		}
		if c.Keys() != 0 || c.Free() != c.Capacity {
			t.Fatalf("after the release, %d keys remain and %d of %d are free", c.Keys(), c.Free(), c.Capacity)
		}
	}
}

func TestCounterChargesNestedGroupsOnce(t *testing.T) {
	c := Counter[string]{Capacity: 10}
	c.Add(2, "ann", "tenant")
	c.Add(3, "bob", "tenant")
	if c.Held("ann") != 2 || c.Held("tenant") != 5 || c.Free() != 5 {
		t.Errorf("got %d for the user, %d for the tenant and %d free, want 2, 5 and 5", c.Held("ann"), c.Held("tenant"), c.Free())
	}
}

type item struct{ id, cost int }

func (i item) Cost() int { return i.cost }

// TestQueueMatchesModel compares a Queue with plain slices under random operations.
func TestQueueMatchesModel(t *testing.T) {
	random := testkit.Random(t)
	var q Queue[int, item]
	var order []int
	model := map[int][]item{}
	for id := range 20_000 {
		key := random.IntN(6)
		isKey := func(k int) bool { return k == key }
		switch op := random.IntN(10); {
		case op < 4:
			if len(model[key]) == 0 {
				order = append(order, key)
			}
			next := item{id, random.IntN(5)}
			q.Push(key, next)
			model[key] = append(model[key], next)
		case op == 4:
			isOdd := func(i item) bool { return i.id%2 == 1 }
			q.Delete(key, isOdd)
			model[key] = slices.DeleteFunc(model[key], isOdd)
		case len(order) > 0:
			if key, _ = q.Next(); key != order[0] {
				t.Fatalf("step %d: got the turn of %d, want %d", id, key, order[0])
			}
			key = order[random.IntN(2)*random.IntN(len(order))] // a caller may skip keys
			i := random.IntN(len(model[key]))
			if got := q.Take(key, i); got != model[key][i] {
				t.Fatalf("step %d: took %v, want %v", id, got, model[key][i])
			}
			model[key], order = slices.Delete(model[key], i, i+1), append(slices.DeleteFunc(order, isKey), key)
		}
		if len(model[key]) == 0 {
			order = slices.DeleteFunc(order, isKey)
		}
		checkQueue(t, &q, order, model)
	}
}

func checkQueue(t *testing.T, q *Queue[int, item], order []int, model map[int][]item) {
	t.Helper()
	var keys []int
	length, used := 0, 0
	for key, items := range q.All {
		held := 0
		for _, i := range model[key] {
			held += i.cost
		}
		if !slices.Equal(items, model[key]) || q.Held(key) != held {
			t.Fatalf("key %d: got %v with cost %d, want %v", key, items, q.Held(key), model[key])
		}
		keys, length, used = append(keys, key), length+len(items), used+held
	}
	if !slices.Equal(keys, order) || q.Keys() != len(order) || q.Len() != length || q.Used() != used {
		t.Fatalf("got keys %v with %d items of cost %d, want %v, %d and %d", keys, q.Len(), q.Used(), order, length, used)
	}
}

func TestTurnsMatchModel(t *testing.T) {
	random := testkit.Random(t)
	var ts Turns[int]
	var want []int
	turns := []Turn[int]{{Member: 0}, {Member: 1}, {Member: 2}, {Member: 3}}
	for step := range 5000 {
		m := random.IntN(len(turns))
		waits, others := slices.Contains(want, m), slices.DeleteFunc(slices.Clone(want), func(o int) bool { return o == m })
		switch random.IntN(4) {
		case 0:
			if ts.SetWaiting(&turns[m], true); !waits {
				want = append(want, m)
			}
		case 1:
			ts.SetWaiting(&turns[m], false)
			want = others
		case 2:
			if ts.MoveToBack(&turns[m]); waits {
				want = append(others, m)
			}
		case 3:
			if ts.MoveToFront(&turns[m]); waits {
				want = slices.Insert(others, 0, m)
			}
		}
		if got := slices.Collect(ts.All); !slices.Equal(got, want) || ts.IsEmpty() != (len(want) == 0) {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
	}
}

func TestSteadyUseDoesNotAllocate(t *testing.T) {
	var q Queue[string, item]
	c := Counter[string]{Capacity: 10}
	if got := testing.AllocsPerRun(1000, func() {
		if c.Admits("tenant", 1, Fixed(5)) {
			c.Add(1, "user", "tenant")
			q.Push("tenant", item{cost: 1})
		}
		for key := range q.All {
			c.Add(-q.Take(key, 0).cost, "user", "tenant")
			break
		}
	}); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}
