package codec

import (
	"bytes"
	"encoding/json"
)

// MaxDataDepth is the maximum JSON nesting depth of application data and claims. The
// protocol adds up to six levels, so no frame is more than 64 levels deep. The strictest
// common parser, System.Text.Json, allows 64 levels (Ruby allows 100 and serde_json allows
// 128). Without MaxDataDepth, a single deeply nested publication could disconnect every
// subscriber of its channel.
const MaxDataDepth = 58

// IsTooDeep reports whether data is valid JSON that is nested deeper than MaxDataDepth. It
// returns false immediately if data is too short to be nested that deeply.
func IsTooDeep(data []byte) bool { return nestsBeyond(data, MaxDataDepth) && json.Valid(data) }

// nestsBeyond reports whether data, interpreted as JSON, is nested deeper than the given
// number of levels.
func nestsBeyond(data []byte, most int) bool {
	if len(data) <= 2*most { // each nesting level needs two bytes: an opening and a closing bracket
		return false
	}
	if bytes.Count(data, []byte("["))+bytes.Count(data, []byte("{")) <= most { // much faster than the loop
		return false
	}
	depth, inText := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case inText && c == '\\':
			i++ // an escaped quote does not end the string
		case c == '"':
			inText = !inText
		case inText:
		case c == '[' || c == '{':
			depth++
			if depth > most {
				return true
			}
		case c == ']' || c == '}':
			depth--
		}
	}
	return false
}
