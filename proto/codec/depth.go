package codec

import "encoding/json"

// MaxDataDepth is the maximum JSON nesting depth of application data and claims. The
// protocol adds up to six levels, so no frame is more than 64 levels deep. That is the
// limit of System.Text.Json, the strictest common parser (Ruby allows 100 levels and
// serde_json allows 128). Without MaxDataDepth, a single publication could disconnect every
// subscriber of its channel.
const MaxDataDepth = 58

// IsTooDeep reports whether data is valid JSON that is nested deeper than MaxDataDepth. It
// returns immediately for short data.
func IsTooDeep(data []byte) bool { return nestsBeyond(data, MaxDataDepth) && json.Valid(data) }

// nestsBeyond reports whether data, interpreted as JSON, is nested deeper than the given
// number of levels.
func nestsBeyond(data []byte, most int) bool {
	if len(data) <= 2*most { // each level has an opening and a closing byte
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
			if depth++; depth > most {
				return true
			}
		case c == ']' || c == '}':
			depth--
		}
	}
	return false
}
