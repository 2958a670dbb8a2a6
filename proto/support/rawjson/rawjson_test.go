package rawjson

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

var samples = []string{`{}`, ` { "a" : [ 1, {"b":"}]"} ] ,"c":-1e3, "\u0061" :null}`, `{"a":"\\","b":"\"","":true }`,
	`[0.5E+1,-0,false,[ ],"\/\n\uAbc9\\\""]`}

func checkValid(t *testing.T, text []byte) {
	t.Helper()
	want := json.Valid(text)
	if got := Valid(text); got != want {
		t.Fatalf("%q: got %v, want %v", text, got, want)
	}
	if _, fast := skipValue(skipSpace(text), maxFastDepth); want && !fast && len(text) < 2*maxFastDepth {
		t.Fatalf("%q: skipValue rejects valid JSON", text)
	}
}

// Valid must agree with json.Valid on every prefix of a sample, and after any one byte has
// been inserted, replaced or removed.
func TestValidAfterEveryEdit(t *testing.T) {
	for _, s := range samples {
		for i := range len(s) {
			checkValid(t, []byte(s[:i]))
			checkValid(t, []byte(s[:i]+s[i+1:]))
			for c := range 256 {
				edited := s[:i] + string([]byte{byte(c)})
				checkValid(t, []byte(edited+s[i:]))
				checkValid(t, []byte(edited+s[i+1:]))
			}
		}
	}
	for _, depth := range []int{maxFastDepth + 2, 10_001} {
		checkValid(t, []byte(strings.Repeat("[", depth)+strings.Repeat("]", depth)))
	}
}

// FuzzJSON verifies that Valid and Elements agree with encoding/json.
func FuzzJSON(f *testing.F) {
	for _, text := range samples {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		checkValid(t, text)
		var want map[string]json.RawMessage
		if !utf8.Valid(text) || json.Unmarshal(text, &want) != nil || want == nil {
			return
		}
		got := make(map[string]json.RawMessage)
		for name, value := range Elements(Trim(text)) {
			got[Unquote(name)] = value
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	})
}
