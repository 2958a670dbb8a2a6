package republish

import "strings"

// filterOf returns a subject filter that matches every subject that a republish destination can produce. See
// NewSubjectTransform in nats-server for the syntax.
func filterOf(destination string) string {
	tokens := strings.Split(destination, ".")
	for i, token := range tokens {
		function, isFunction := strings.CutPrefix(strings.ToLower(token), "{{")
		function, _, _ = strings.Cut(function, "(")
		switch function = strings.TrimSpace(function); {
		case isFunction && function != "wildcard" && function != "partition":
			return strings.Join(append(tokens[:i], ">"), ".") // functions such as split produce several tokens
		case isFunction || isPlaceholder(token):
			tokens[i] = "*"
		}
	}
	return strings.Join(tokens, ".")
}

// isPlaceholder reports whether a token of a destination has the form $1.
func isPlaceholder(token string) bool {
	digits, ok := strings.CutPrefix(token, "$")
	return ok && digits != "" && strings.Trim(digits, "0123456789") == ""
}

// Overlap reports whether a subject matches both filters. A subject is itself a filter.
func Overlap(a, b string) bool {
	for {
		tokenA, restA, hasMoreA := strings.Cut(a, ".")
		tokenB, restB, hasMoreB := strings.Cut(b, ".")
		switch {
		case tokenA == ">" || tokenB == ">":
			return true
		case tokenA != tokenB && tokenA != "*" && tokenB != "*":
			return false
		case !hasMoreA || !hasMoreB:
			return hasMoreA == hasMoreB
		}
		a, b = restA, restB
	}
}
