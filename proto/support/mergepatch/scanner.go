package mergepatch

import (
	"bytes"
	"encoding/json"
)

const whitespace = " \t\r\n" // RFC 8259 §2

// A scanner reads JSON that is known to be valid.
type scanner struct {
	data []byte
	at   int
}

// peek skips whitespace and returns the next byte.
func (s *scanner) peek() byte {
	for s.data[s.at] <= ' ' {
		s.at++
	}
	return s.data[s.at]
}

func (s *scanner) readValue() value {
	if s.peek() != '{' {
		return value{text: s.readText()}
	}
	o := new(object)
	for quoted := s.nextName(); quoted != nil; quoted = s.nextName() {
		v := s.readValue()
		o.findOrAdd(member{name: string(unquote(quoted)), quoted: quoted}).value = v
	}
	return value{object: o}
}

// nextName moves to the value of an object's next member and returns the member's quoted name.
// The scanner must be at the start of the object or after a member. At the end of the object,
// nextName moves past it and returns nil.
func (s *scanner) nextName() (quoted []byte) {
	if s.peek() != '}' {
		s.at++ // the opening brace or a comma
	}
	if s.peek() == '}' {
		s.at++
		return nil
	}
	start := s.at
	s.at = endOfString(s.data, start)
	quoted = s.data[start:s.at]
	s.peek()
	s.at++ // the colon
	return quoted
}

// readText moves past the next value and returns its text.
func (s *scanner) readText() []byte {
	s.peek()
	start := s.at
	s.skipValue()
	return s.data[start:s.at]
}

// skipValue moves past the next value and returns its nesting depth.
func (s *scanner) skipValue() (deepest int) {
	switch s.peek() {
	case '"':
		s.at = endOfString(s.data, s.at)
	case '{', '[':
		s.at, deepest = endOfContainer(s.data, s.at)
	default:
		s.at = endOfLiteral(s.data, s.at)
	}
	return deepest
}

func endOfString(data []byte, at int) int {
	for at++; data[at] != '"'; at++ {
		if data[at] == '\\' {
			at++
		}
	}
	return at + 1
}

// endOfLiteral returns the end of a number, true, false or null.
func endOfLiteral(data []byte, at int) int {
	for at < len(data) && data[at] > ' ' && data[at] != ',' && data[at] != ']' && data[at] != '}' {
		at++
	}
	return at
}

// endOfContainer returns the end and the nesting depth of an object or an array.
func endOfContainer(data []byte, at int) (end, deepest int) {
	for depth := 0; ; at++ {
		switch data[at] {
		case '"':
			at = endOfString(data, at) - 1
		case '{', '[':
			depth++
			deepest = max(deepest, depth)
		case '}', ']':
			if depth--; depth == 0 {
				return at + 1, deepest
			}
		}
	}
}

func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var name string
	_ = json.Unmarshal(quoted, &name) // the string is valid
	return []byte(name)
}
