package mergepatch

import (
	"bytes"
	"encoding/json"
	"strings"
)

const whitespace = " \t\r\n" // RFC 8259 §2

// A scanner reads JSON that is known to be valid.
type scanner struct {
	data []byte
	at   int
}

// peek skips whitespace and returns the next byte.
func (s *scanner) peek() byte {
	for strings.IndexByte(whitespace, s.data[s.at]) >= 0 {
		s.at++
	}
	return s.data[s.at]
}

func (s *scanner) readValue() value {
	if s.peek() != '{' {
		start := s.at
		s.skipValue()
		return value{text: s.data[start:s.at]}
	}
	o := new(object)
	for s.at++; s.peek() != '}'; {
		if s.peek() == ',' {
			s.at++
		}
		quoted := s.readValue().text
		s.peek()
		s.at++ // the colon
		v := s.readValue()
		o.findOrAdd(member{name: unquote(quoted), quoted: quoted}).value = v
	}
	s.at++
	return value{object: o}
}

// skipValue moves past the next value and returns its nesting depth.
func (s *scanner) skipValue() (deepest int) {
	for depth := 0; ; {
		switch s.peek() {
		case '"':
			for s.at++; s.data[s.at] != '"'; s.at++ {
				if s.data[s.at] == '\\' {
					s.at++
				}
			}
		case '{', '[':
			depth++
			deepest = max(deepest, depth)
		case '}', ']':
			depth--
		case ',', ':':
		default: // a number, true, false or null
			for s.at+1 < len(s.data) && strings.IndexByte(",]}"+whitespace, s.data[s.at+1]) < 0 {
				s.at++
			}
		}
		if s.at++; depth == 0 {
			return deepest
		}
	}
}

func unquote(quoted []byte) (name string) {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	_ = json.Unmarshal(quoted, &name) // the string is valid
	return name
}
