package rawjson

import (
	"bytes"
	"encoding/json"
	"strings"
)

// maxFastDepth is the nesting depth up to which Valid does not need encoding/json.
const maxFastDepth = 64

// Valid returns the same result as json.Valid, which calls a function for every byte and is
// therefore several times slower for valid input.
func Valid(raw []byte) bool {
	if rest, ok := skipValue(skipSpace(raw), maxFastDepth); ok && len(skipSpace(rest)) == 0 {
		return true
	}
	return json.Valid(raw)
}

// skipValue returns the text after the value at the start of b. The second result is false
// if the value is invalid (RFC 8259) or has more than the given number of nesting levels.
func skipValue(b []byte, depth int) (rest []byte, ok bool) {
	if len(b) == 0 {
		return nil, false
	}
	switch b[0] {
	case '"':
		return skipString(b)
	case '{':
		return skipElements(b, '}', depth)
	case '[':
		return skipElements(b, ']', depth)
	case 't':
		return bytes.CutPrefix(b, []byte("true"))
	case 'f':
		return bytes.CutPrefix(b, []byte("false"))
	case 'n':
		return bytes.CutPrefix(b, []byte("null"))
	}
	return skipNumber(b)
}

// skipElements skips an object or an array. The "end" parameter is its closing character.
func skipElements(b []byte, end byte, depth int) (rest []byte, ok bool) {
	if b, ok = skipByte(skipSpace(b[1:]), end); ok {
		return b, true
	}
	for more := depth > 0; more; b, more = skipByte(b, ',') {
		if end == '}' {
			if b, ok = skipString(skipSpace(b)); !ok {
				break
			}
			if b, ok = skipByte(skipSpace(b), ':'); !ok {
				break
			}
		}
		if b, ok = skipValue(skipSpace(b), depth-1); !ok {
			break
		}
		if b, ok = skipByte(skipSpace(b), end); ok {
			return b, true
		}
	}
	return nil, false
}

func skipString(b []byte) (rest []byte, ok bool) {
	if b, ok = skipByte(b, '"'); !ok {
		return nil, false
	}
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case c == '"':
			return b[i+1:], true
		case c < ' ':
			return nil, false
		case c != '\\':
		case i+1 < len(b) && strings.IndexByte(`"\/bfnrt`, b[i+1]) >= 0:
			i++
		case i+5 < len(b) && b[i+1] == 'u' && len(bytes.TrimLeft(b[i+2:i+6], "0123456789abcdefABCDEF")) == 0:
			i += 5
		default:
			return nil, false
		}
	}
	return nil, false
}

func skipNumber(b []byte) (rest []byte, ok bool) {
	b, _ = skipByte(b, '-')
	if b, ok = skipByte(b, '0'); !ok {
		b, ok = skipDigits(b)
	}
	if ok && len(b) > 0 && b[0] == '.' {
		b, ok = skipDigits(b[1:])
	}
	if ok && len(b) > 0 && (b[0] == 'e' || b[0] == 'E') {
		if b = b[1:]; len(b) > 0 && (b[0] == '+' || b[0] == '-') {
			b = b[1:]
		}
		b, ok = skipDigits(b)
	}
	return b, ok
}

// skipDigits skips one or more decimal digits.
func skipDigits(b []byte) (rest []byte, ok bool) {
	n := 0
	for n < len(b) && '0' <= b[n] && b[n] <= '9' {
		n++
	}
	return b[n:], n > 0
}

// skipByte skips c. If b does not start with c, it returns b and false.
func skipByte(b []byte, c byte) (rest []byte, ok bool) {
	if len(b) > 0 && b[0] == c {
		return b[1:], true
	}
	return b, false
}
