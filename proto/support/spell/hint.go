package spell

import (
	"fmt"
	"slices"
	"strings"
)

// DidYouMean is ` (did you mean "x"?)` with the candidate nearest to word, for the end
// of an error; "" when none is near.
func DidYouMean(word string, candidates []string) string {
	if near := Nearest(word, candidates); near != "" {
		return fmt.Sprintf(" (did you mean %q?)", near)
	}
	return ""
}

// OneOf is DidYouMean, or all candidates when none is near: an error about a word of a
// short list always says what to do.
func OneOf(word string, candidates []string) string {
	if hint := DidYouMean(word, candidates); hint != "" {
		return hint
	}
	return ": want " + strings.Join(slices.Sorted(slices.Values(candidates)), ", ")
}
