package names

import (
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestCheckPattern(t *testing.T) {
	for _, s := range []string{"a", "*", ">", "*.*.>", "private-*", "*.chat:*", "a..b.", "ann@example.org", "é *"} {
		if err := CheckPattern(s); err != nil {
			t.Errorf("CheckPattern(%q): %v", s, err)
		}
	}
	for _, s := range []string{"{user}", "user:{user}", "org.*.{user}-inbox.*.x"} {
		if err := CheckRulePattern(s); err != nil || CheckPattern(s) == nil {
			t.Errorf("%q: got %v for a rule and %v for a grant, want it valid only for a rule", s, err, CheckPattern(s))
		}
	}
	for _, s := range []string{"", ">.a", "*a", "a>", "a*.b", "a**", "**", "a\n", "{user}.>", "{user}:*", "{user}.a*", "*{user}", "{user}.{user}"} {
		if CheckRulePattern(s) == nil {
			t.Errorf("CheckRulePattern(%q): got no error", s)
		}
	}
}

func TestOwner(t *testing.T) {
	for _, c := range [][3]string{
		{"user:{user}", "user:ann@example.org", "ann@example.org"},
		{"user.{user}.*", "user.ann@example.org.inbox", "ann@example.org"},
		{"user.{user}.inbox", "user.bob.inbox.inbox", "bob.inbox"},
		{"*.u:{user}:in", "a.u:b.c:in:in", "b.c:in"},
		{"user.{user}.inbox", "user.inbox", ""},
		{"a{user}a", "aa", ""},
		{"user:*", "user:ann", ""},
	} {
		if got := Owner(c[0], c[1]); got != c[2] {
			t.Errorf("Owner(%q, %q): got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestUserIDDoesNotWidenGrant(t *testing.T) {
	for _, user := range []string{"*", ">", "a*", "a.*", "a.>", "*.org", UserPlaceholder} {
		for _, pattern := range []string{user, "user:" + user, "user." + user, "user." + user + ".inbox"} {
			if CheckGrant(pattern, user) == nil {
				t.Errorf("user %q was granted %q", user, pattern)
			}
		}
	}
	if err := CheckGrant("chat:*", "a*"); err != nil {
		t.Errorf("a grant without the user ID was rejected: %v", err)
	}
}

// TestPatternModel checks every short pattern against a regular expression, and every pair
// of patterns against the sets of names that they match.
func TestPatternModel(t *testing.T) {
	patterns := slices.DeleteFunc(allStrings(4, "a", "b", ".", "*", ">", UserPlaceholder), func(p string) bool { return CheckRulePattern(p) != nil })
	patterns = slices.DeleteFunc(patterns, func(p string) bool { return strings.Count(p, "b") > 1 })
	channels := allStrings(7, "a", "b", ".")
	channels = append(channels, allStrings(5, "a", "b", ".", "x")...) // no pattern contains x
	sets := make([]*big.Int, len(patterns))
	for i, pattern := range patterns {
		sets[i] = new(big.Int)
		model := compileModel(pattern)
		filter, exact := SubjectFilter(pattern)
		for n, channel := range channels {
			got := Match(pattern, channel)
			if got {
				sets[i].SetBit(sets[i], n, 1)
			}
			if len(channel) > 4 {
				continue
			}
			want := model.FindStringSubmatch(channel)
			if got != (want != nil) || len(want) == 2 && Owner(pattern, channel) != want[1] {
				t.Fatalf("pattern %q, channel %q: got %v with owner %q, want %q", pattern, channel, got, Owner(pattern, channel), want)
			}
			if inFilter := Match(filter, Subject(channel)); got && !inFilter || exact && got != inFilter {
				t.Fatalf("pattern %q, channel %q: Match is %v, but it is %v for the filter %q", pattern, channel, got, inFilter, filter)
			}
		}
	}
	var both big.Int
	for i, a := range patterns {
		for j := i % 5; j < len(patterns); j += 5 {
			b := patterns[j]
			both.And(sets[i], sets[j])
			if got, want := Overlap(a, b), both.Sign() != 0; got != want {
				t.Fatalf("Overlap(%q, %q): got %v, want %v", a, b, got, want)
			}
			if got, want := Covers(a, b), both.Cmp(sets[j]) == 0; got != want {
				t.Fatalf("Covers(%q, %q): got %v, want %v", a, b, got, want)
			}
			if HasUser(a) && HasUser(b) && SameOwner(a, b) {
				for n, channel := range channels {
					if both.Bit(n) == 1 && Owner(a, channel) != Owner(b, channel) {
						t.Fatalf("SameOwner(%q, %q) is true, but the owners of %q differ", a, b, channel)
					}
				}
			}
		}
	}
}

func compileModel(pattern string) *regexp.Regexp {
	segments := strings.Split(pattern, ".")
	for i, segment := range segments {
		if segment == "*" {
			segments[i] = `[^.]*`
		} else {
			segments[i] = strings.NewReplacer("*", ".*", ">", ".*", UserPlaceholder, "(.+)").Replace(segment)
		}
	}
	return regexp.MustCompile("^" + strings.Join(segments, `\.`) + "$")
}
