package spell

import (
	"fmt"
	"slices"
	"strings"
)

// DidYouMean returns a hint of the form ` (did you mean "x"?)` to append to an error
// message. It returns "" if no candidate is similar to word.
func DidYouMean(word string, candidates []string) string {
	if near := Nearest(word, candidates); near != "" {
		return fmt.Sprintf(" (did you mean %q?)", near)
	}
	return ""
}

// OneOf is like DidYouMean, but lists all candidates if none is similar to word. Use it for
// short lists, so that the error always suggests a fix.
func OneOf(word string, candidates []string) string {
	if hint := DidYouMean(word, candidates); hint != "" {
		return hint
	}
	return ": must be one of " + strings.Join(slices.Sorted(slices.Values(candidates)), ", ")
}
