package host

import "testing"

func TestSlowReadsMustLast(t *testing.T) {
	for _, c := range []struct {
		name  string
		reads uint64 // in each interval
		slow  []uint64
		want  bool
	}{
		{"no reads", 0, []uint64{0, 0, 0, 0, 0, 0}, false},
		{"an election", 100, []uint64{0, 0, 0, 100, 100, 100}, false},
		{"a few slow reads", 100, []uint64{9, 9, 9, 9, 9, 9}, false},
		{"an overload", 100, []uint64{10, 50, 50, 50}, true},
		{"an overload with backoff", 1, []uint64{1, 1, 0, 1, 0, 1}, true},
		{"an overload that has ended", 100, []uint64{50, 50, 50, 50, 50, 50, 0, 0, 0}, false},
	} {
		var r SlowReads
		for _, slow := range c.slow {
			r.takeSample(r.all+c.reads, r.slow+slow)
		}
		if got := r.Troubles(); (got != nil) != c.want {
			t.Errorf("%s: got %v, want a problem: %v", c.name, got, c.want)
		}
	}
}
