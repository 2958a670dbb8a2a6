package spell

import "testing"

func TestNearest(t *testing.T) {
	verbs := []string{"crash", "cut", "drain", "restart"}
	for word, want := range map[string]string{"crahs": "crash", "restrat": "restart", "cutt": "cut", "explode": "", "": ""} {
		if got := Nearest(word, verbs); got != want {
			t.Errorf("%q: got %q, want %q", word, got, want)
		}
	}
}

func TestEditDistance(t *testing.T) {
	for _, test := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "abc", 3}, {"abc", "", 3}, {"kitten", "sitting", 3}, {"abc", "acb", 1}, {"egde", "edge", 1}} {
		if got := editDistance(test.a, test.b); got != test.want {
			t.Errorf("%q to %q: got %d, want %d", test.a, test.b, got, test.want)
		}
	}
}
