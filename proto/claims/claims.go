// Package claims formats the token claims that are forwarded to the backend. It produces
// either headers or a JSON value. NATS and gRPC use the same headers.
package claims

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"hawser/proto/names"
)

// Prefix is the prefix of every claim header name.
const Prefix = "Hw-Claim-"

// Header is a token claim expressed as a header name and value.
type Header struct{ Name, Value string }

// Object returns the given claims as a raw value that can be embedded in a JSON document.
// It returns nil if the claims are empty or are not valid JSON.
func Object(object []byte) json.RawMessage {
	if len(object) == 0 || !json.Valid(object) { // the claims may come from a node that runs another version of hawser
		return nil
	}
	return object
}

// Headers returns a header for each member of a JSON object, sorted by member name. A
// string is written without quotes if it is safe and unambiguous in a header. All other
// values are written as JSON.
func Headers(object []byte) []Header {
	if len(object) == 0 {
		return nil
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(object, &members) != nil {
		return nil // unreachable, because the token verifier always produces a valid JSON object
	}
	all := make([]Header, 0, len(members))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		value := string(members[name])
		var text string
		if value[0] == '"' && json.Unmarshal(members[name], &text) == nil && isPlain(text) {
			value = text
		}
		all = append(all, Header{Prefix + strings.Map(nameRune, name), value})
	}
	return all
}

// isPlain reports whether text can be used as a header value without quoting. Headers
// cannot contain line breaks or preserve surrounding spaces. Text that starts like a JSON
// string, array or object would be ambiguous.
func isPlain(text string) bool {
	return text != "" && !strings.ContainsRune(`"[{`, rune(text[0])) && strings.TrimSpace(text) == text && !strings.ContainsFunc(text, func(r rune) bool { return !names.IsPlain(r) })
}

// nameRune returns r if r is valid in NATS, gRPC and HTTP header names. Otherwise it
// returns a hyphen.
func nameRune(r rune) rune {
	if names.IsToken(string(r)) || r == '.' {
		return r
	}
	return '-'
}
