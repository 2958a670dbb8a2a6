package rawjson

import (
	"bytes"
	"encoding/json"
	"iter"
)

// Elements iterates over the members of a JSON object or the elements of an array.
// Member names are yielded with their quotes. For an array, the names are nil. The input
// must be valid JSON that starts with the opening brace or bracket.
func Elements(raw []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		isObject := raw[0] == '{'
		rest := skipSpace(raw[1:])
		for rest[0] != '}' && rest[0] != ']' {
			var name, value []byte
			if isObject {
				name, rest = cutValue(rest)
				rest = skipSpace(rest[1:]) // skip the colon
			}
			if value, rest = cutValue(rest); !yield(name, value) {
				return
			}
			if rest[0] == ',' {
				rest = skipSpace(rest[1:])
			}
		}
	}
}

// Trim returns valid JSON without the white space around it.
func Trim(raw []byte) []byte { return bytes.Trim(raw, " \t\n\r") }

// Unquote decodes a valid JSON string.
func Unquote(raw []byte) string {
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1])
	}
	var text string
	_ = json.Unmarshal(raw, &text) // valid strings always decode
	return text
}

// cutValue splits valid JSON after its first value. It strips leading white space from the
// remainder.
func cutValue(b []byte) (value, rest []byte) {
	end, depth := 0, 0
	for {
		switch b[end] {
		case '"':
			end += stringLen(b[end:])
		case '{', '[':
			depth++
			end++
		case '}', ']':
			depth--
			end++
		default:
			if end++; depth == 0 { // the value is a number, true, false or null
				for end < len(b) && !endsWord(b[end]) {
					end++
				}
			}
		}
		if depth == 0 {
			return b[:end:end], skipSpace(b[end:])
		}
	}
}

// stringLen returns the length of the JSON string at the start of b, including its quotes.
func stringLen(b []byte) int {
	for end := 1; ; end++ {
		end += bytes.IndexByte(b[end:], '"')
		backslashes := 0
		for b[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end + 1
		}
	}
}

func endsWord(c byte) bool { return c == ',' || c == '}' || c == ']' || isSpace(c) }

// isSpace reports whether c is JSON white space (RFC 8259 §2).
func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

func skipSpace(b []byte) []byte {
	for len(b) > 0 && isSpace(b[0]) {
		b = b[1:]
	}
	return b
}
