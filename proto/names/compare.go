package names

import "strings"

// Overlap reports whether any channel matches both patterns.
func Overlap(a, b string) bool {
	return a == ">" || b == ">" || existsName(a, b, true)
}

// Covers reports whether pattern a matches every channel that pattern b matches.
func Covers(a, b string) bool { return a == ">" || !existsName(a, b, false) }

// SameOwner reports whether two patterns with UserPlaceholder are certain to have the same
// Owner for each channel that matches both.
func SameOwner(a, b string) bool {
	beforeA, afterA, _ := strings.Cut(a, UserPlaceholder)
	beforeB, afterB, _ := strings.Cut(b, UserPlaceholder)
	// position returns the number of segments and the length of the text that are between
	// the placeholder and each end of the name.
	position := func(before, after string) [4]int {
		attached, _, _ := strings.Cut(after, ".")
		return [4]int{strings.Count(before, "."), len(before) - strings.LastIndexByte(before, '.'), len(attached), strings.Count(after, ".")}
	}
	return position(beforeA, afterA) == position(beforeB, afterB)
}

// An automaton is a pattern in the form of a nondeterministic finite automaton. Each
// element is either a literal byte or one of the constants below. A set of states is a
// string with one byte for each element and one for the accepting state.
type automaton []int

const (
	anyByte    = -1 - iota // exactly one byte
	anySegment             // zero or more bytes other than a dot
	anyText                // zero or more bytes
)

func newAutomaton(pattern string) (m automaton) {
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case strings.HasPrefix(pattern[i:], UserPlaceholder):
			m, i = append(m, anyByte, anyText), i+len(UserPlaceholder)-1
		case c == '*' && (i == 0 || pattern[i-1] == '.'):
			m = append(m, anySegment)
		case c == '*' || c == '>':
			m = append(m, anyText)
		default:
			m = append(m, int(c))
		}
	}
	return m
}

// start returns the initial states.
func (m automaton) start() string {
	states := make([]byte, len(m)+1)
	states[0] = 1
	return m.skipOptional(states)
}

// step returns the states that follow from reading the byte c.
func (m automaton) step(states string, c int) string {
	next := make([]byte, len(states))
	for i, element := range m {
		switch {
		case states[i] == 0:
		case element == c, element == anyByte:
			next[i+1] = 1
		case element == anyText, element == anySegment && c != '.':
			next[i] = 1
		}
	}
	return m.skipOptional(next)
}

// skipOptional adds the states that are reached if a wildcard matches no further bytes.
func (m automaton) skipOptional(states []byte) string {
	for i, element := range m {
		if element == anySegment || element == anyText {
			states[i+1] |= states[i]
		}
	}
	return string(states)
}

// appendExpected appends the literal bytes that the given states can read next.
func (m automaton) appendExpected(list []int, states string) []int {
	for i, element := range m {
		if states[i] == 1 && element >= 0 {
			list = append(list, element)
		}
	}
	return list
}

// existsName reports whether there is a name that matches pattern b, and for which the
// result of matching pattern a equals inA. It runs both automata on all possible names.
func existsName(a, b string, inA bool) bool {
	const otherByte = 0 // represents every byte that neither pattern expects
	ma, mb := newAutomaton(a), newAutomaton(b)
	seen := make(map[[2]string]bool)
	for queue := [][2]string{{ma.start(), mb.start()}}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		for _, c := range mb.appendExpected(ma.appendExpected([]int{otherByte, '.'}, at[0]), at[1]) {
			sa, sb := ma.step(at[0], c), mb.step(at[1], c)
			if sb[len(mb)] == 1 && (sa[len(ma)] == 1) == inA {
				return true
			}
			possible := strings.Contains(sb, "\x01") && (!inA || strings.Contains(sa, "\x01"))
			if next := [2]string{sa, sb}; possible && !seen[next] {
				seen[next], queue = true, append(queue, next)
			}
		}
	}
	return false
}
