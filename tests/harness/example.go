package harness

import (
	"regexp"
	"strings"
	"testing"
)

var fencedBlock = regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```")

// Example returns the only unindented code block that contains the marker on a page of the manual,
// such as "operate/install.md". The fences count as part of a block. The pairs are passed to Substitute.
func Example(t *testing.T, page, marker string, pairs ...string) string {
	t.Helper()
	var found []string
	for _, block := range fencedBlock.FindAllStringSubmatch(MustRead(t, FromRoot("deploy/manual/"+page)), -1) {
		if strings.Contains(block[0], marker) {
			found = append(found, block[1])
		}
	}
	if len(found) != 1 {
		t.Fatalf("%s: %d code blocks contain %q, want 1", page, len(found), marker)
	}
	return Substitute(t, found[0], pairs...)
}

// Substitute replaces the first text of each pair with the second. It fails the test if a text is
// missing, so that an edited example cannot run with its real paths or addresses.
func Substitute(t *testing.T, example string, pairs ...string) string {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(example, pairs[i]) {
			t.Fatalf("the example does not contain %q:\n%s", pairs[i], example)
		}
	}
	return strings.NewReplacer(pairs...).Replace(example)
}
