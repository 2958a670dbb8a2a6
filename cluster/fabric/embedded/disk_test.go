package embedded

import "testing"

func TestSpaceFull(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		free, total uint64
		was, want   bool
	}{
		{free: 63 * mb, total: 100_000 * mb, want: true},
		{free: 65 * mb, total: 100_000 * mb},
		{free: 65 * mb, total: 100_000 * mb, was: true, want: true}, // the disk would fill up again immediately
		{free: 129 * mb, total: 100_000 * mb, was: true},
		{free: 5 * mb, total: 48 * mb},
		{free: 2 * mb, total: 48 * mb, want: true},
		{}, // a file system that does not report its size
	} {
		if got := (Space{Free: c.free, Total: c.total}).Full(c.was); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
