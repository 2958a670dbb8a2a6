package names

import (
	"fmt"
	"strings"
)

// UserPlaceholder stands for a user ID in the pattern of a channel rule. See Owner.
const UserPlaceholder = "{user}"

// HasWildcard reports whether s contains "*" or ">".
func HasWildcard(s string) bool {
	return strings.IndexByte(s, '*') >= 0 || strings.IndexByte(s, '>') >= 0
}

// HasUser reports whether a pattern contains UserPlaceholder.
func HasUser(pattern string) bool { return strings.Contains(pattern, UserPlaceholder) }

// Match reports whether name matches pattern. As in NATS, segments are separated by dots,
// "*" matches exactly one segment, and a final ">" matches one or more segments. A segment
// may be empty. In addition, a final "*" that follows other text in its segment, as in
// "chat:*", matches all remaining text, including dots. UserPlaceholder matches any text
// that is not empty.
func Match(pattern, name string) bool {
	_, matched := match(pattern, name)
	return matched
}

// Owner returns the user ID that takes the place of UserPlaceholder in a channel name. It
// returns "" if the channel does not match or the pattern has no placeholder.
//
// A channel has at most one owner, whatever characters user IDs contain, because the text
// after the placeholder has a fixed number of segments. For example, the pattern
// "user.{user}.*" assigns "user.ann@example.org.inbox" to "ann@example.org", and never to
// "ann@example".
func Owner(pattern, channel string) string {
	user, _ := match(pattern, channel)
	return user
}

func match(pattern, name string) (user string, matched bool) {
	if name == "" {
		return "", false
	}
	for {
		p, restP, moreP := strings.Cut(pattern, ".")
		n, restN, moreN := strings.Cut(name, ".")
		switch {
		case p == n, p == "*":
		case p == ">":
			return "", !moreP
		case HasUser(p):
			return matchUser(pattern, name)
		default:
			prefix, isPrefix := strings.CutSuffix(p, "*")
			return "", isPrefix && !moreP && strings.HasPrefix(n, prefix)
		}
		if !moreP || !moreN {
			return "", moreP == moreN
		}
		pattern, name = restP, restN
	}
}

// matchUser matches a pattern whose first segment contains UserPlaceholder. It removes the
// pattern's other segments from the end of the name, so that only the user ID is left.
func matchUser(pattern, name string) (user string, matched bool) {
	for {
		i := strings.LastIndexByte(pattern, '.')
		if i < 0 {
			break
		}
		j := strings.LastIndexByte(name, '.')
		if j < 0 || pattern[i+1:] != "*" && pattern[i+1:] != name[j+1:] {
			return "", false
		}
		pattern, name = pattern[:i], name[:j]
	}
	before, after, _ := strings.Cut(pattern, UserPlaceholder)
	user, starts := strings.CutPrefix(name, before)
	user, ends := strings.CutSuffix(user, after)
	if !starts || !ends || user == "" {
		return "", false
	}
	return user, true
}

// CheckPattern returns an error if s is not a valid channel pattern for Match. Only channel
// rules may contain UserPlaceholder; see CheckRulePattern.
func CheckPattern(s string) error {
	if HasUser(s) {
		return fmt.Errorf("pattern %q is invalid: only a channel rule can contain %s", Clip(s), UserPlaceholder)
	}
	return CheckRulePattern(s)
}

// CheckRulePattern is like CheckPattern, but also accepts one UserPlaceholder.
func CheckRulePattern(s string) error {
	if err := checkText("pattern", s); err != nil {
		return err
	}
	segments := strings.Split(s, ".")
	for i, segment := range segments {
		openEnded := i == len(segments)-1 && (segment == ">" || segment != "*" && strings.HasSuffix(segment, "*") && !HasWildcard(segment[:len(segment)-1]))
		switch {
		case openEnded && HasUser(s):
			return fmt.Errorf("pattern %q is invalid: the number of segments after %s must be fixed, as in \"user:{user}.*\", because a user ID can contain any character and its end would be ambiguous", Clip(s), UserPlaceholder)
		case !openEnded && segment != "*" && HasWildcard(segment):
			return fmt.Errorf("pattern %q is invalid: \"*\" must be a whole segment or the last character, and \">\" must be the whole last segment", Clip(s))
		}
	}
	if strings.Count(s, UserPlaceholder) > 1 {
		return fmt.Errorf("pattern %q is invalid: it can contain %s only once", Clip(s), UserPlaceholder)
	}
	return nil
}

// CheckGrant returns an error if a pattern cannot be granted to a user. Backends build
// grants such as "user:" + id, which would match other users' channels if the ID were "*"
// or "a*". A grant is therefore rejected if it contains a user ID with a wildcard.
func CheckGrant(pattern, user string) error {
	if HasWildcard(user) && strings.Contains(pattern, user) {
		return fmt.Errorf("pattern %q is invalid: it contains the user ID %q, which contains a wildcard (* or >)", Clip(pattern), Clip(user))
	}
	return CheckPattern(pattern)
}

// SubjectFilter returns the narrowest NATS wildcard subject that matches the Subject of
// every channel that the pattern matches. If exact is false, the filter matches other
// channels too, because NATS cannot match part of a token.
func SubjectFilter(pattern string) (filter string, exact bool) {
	segments := strings.Split(pattern, ".")
	for i, segment := range segments {
		switch {
		case segment == "*" || segment == ">":
		case HasWildcard(segment) || HasUser(segment):
			return strings.Join(append(segments[:i], ">"), "."), false
		default:
			segments[i] = escapeSegment(segment)
		}
	}
	return strings.Join(segments, "."), true
}
