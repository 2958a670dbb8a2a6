package names

import (
	"fmt"
	"strings"
)

// MaxPathBytes is the maximum length of the part of a client's URL path that follows the
// tenant name.
const MaxPathBytes = 512

// MatchPath matches a slash-separated path without a leading slash. In the pattern, "*"
// matches one segment, and a final ">" matches all remaining segments. A path with an empty,
// "." or ".." segment never matches, because a proxy may normalize it to a different path.
func MatchPath(pattern, path string) bool {
	parts, wanted := strings.Split(path, "/"), strings.Split(pattern, "/")
	for _, part := range parts {
		if part == "" || part == "." || part == ".." {
			return false
		}
	}
	for i, want := range wanted {
		switch {
		case want == ">" && i == len(wanted)-1:
			return len(parts) > i
		case i == len(parts) || want != "*" && want != parts[i]:
			return false
		}
	}
	return len(parts) == len(wanted)
}

// CoversPath reports whether pattern a matches every path that pattern b matches.
func CoversPath(a, b string) bool {
	for {
		partA, restA, moreA := strings.Cut(a, "/")
		partB, restB, moreB := strings.Cut(b, "/")
		if partA == ">" {
			return true
		}
		if partB == ">" || partA != partB && partA != "*" || moreA != moreB {
			return false
		}
		if !moreA {
			return true
		}
		a, b = restA, restB
	}
}

// CheckPathPattern returns an error if s is not a valid pattern for MatchPath.
func CheckPathPattern(s string) error {
	if len(s) == 0 || len(s) > MaxPathBytes {
		return fmt.Errorf("pattern is %d bytes long: must be between 1 and %d", len(s), MaxPathBytes)
	}
	parts := strings.Split(s, "/")
	for i, part := range parts {
		if part == "" || part == "." || part == ".." || part == ">" && i < len(parts)-1 || strings.ContainsFunc(part, func(r rune) bool { return !IsPlain(r) }) {
			return fmt.Errorf("pattern %q must consist of slash-separated segments; \"*\" matches one segment, and a final \">\" matches all remaining segments", Clip(s))
		}
	}
	return nil
}
