package bytesize

import "testing"

func TestFormats(t *testing.T) {
	for bytes, want := range map[int64]struct{ exact, rounded string }{
		0:             {"0B", "0B"},
		1000:          {"1000B", "1000B"},
		1536:          {"1536B", "1.5KiB"},
		1<<20 + 1<<10: {"1025KiB", "1MiB"},
		3 << 30:       {"3GiB", "3GiB"},
	} {
		if exact, rounded := Size(bytes).String(), Rounded(bytes); exact != want.exact || rounded != want.rounded {
			t.Errorf("%d: got %s and %s, want %v", bytes, exact, rounded, want)
		}
	}
}
