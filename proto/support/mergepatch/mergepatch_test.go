package mergepatch

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

var cases = []struct{ target, patch, want string }{
	// RFC 7396, appendix A.
	{`{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`},
	{`{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`},
	{`{"a":"b"}`, `{"a":null}`, `{}`},
	{`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
	{`{"a":["b"]}`, `{"a":"c"}`, `{"a":"c"}`},
	{`{"a":"c"}`, `{"a":["b"]}`, `{"a":["b"]}`},
	{`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
	{`{"a":[{"b":"c"}]}`, `{"a":[1]}`, `{"a":[1]}`},
	{`["a","b"]`, `["c","d"]`, `["c","d"]`},
	{`{"a":"b"}`, `["c"]`, `["c"]`},
	{`{"a":"foo"}`, `null`, `null`},
	{`{"a":"foo"}`, `"bar"`, `"bar"`},
	{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
	{`[1,2]`, `{"a":"b","c":null}`, `{"a":"b"}`},
	{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},

	{``, `{"a":1}`, `{"a":1}`},
	{`{"z":12345678901234567890,"y":1.10}`, `{"x":1e400}`, `{"z":12345678901234567890,"y":1.10,"x":1e400}`},
	{` { "a" : 1 , "b" : "}\"<" } `, "{\n\"\\u0061\" : [ null ]\n}", `{"a":[ null ],"b":"}\"<"}`},
	{`{"a":1,"a":{"b":1}}`, `{"a":null,"a":{"c":2}}`, `{"a":{"b":1,"c":2}}`},
}

func TestApply(t *testing.T) {
	for _, c := range cases {
		if got, err := Apply([]byte(c.target), []byte(c.patch)); string(got) != c.want || err != nil {
			t.Errorf("Apply(%s, %s): got %s, %v, want %s", c.target, c.patch, got, err, c.want)
		}
	}
}

func TestCheck(t *testing.T) {
	nest := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	for data, want := range map[string]error{"": ErrSyntax, "{": ErrSyntax, "\"\xff\"": ErrSyntax, "1 2": ErrSyntax, "1": nil,
		nest(MaxDepth): nil, nest(MaxDepth + 1): ErrDepth, `"` + nest(100) + `"`: nil} {
		if got := Check([]byte(data)); got != want {
			t.Errorf("Check(%q): got %v, want %v", data, got, want)
		}
	}
}

// FuzzApply compares Apply with the algorithm of the RFC on decoded values, and with mergeTrees.
func FuzzApply(f *testing.F) {
	for _, c := range cases {
		f.Add([]byte(c.target), []byte(c.patch))
	}
	f.Fuzz(func(t *testing.T, target, patch []byte) {
		got, err := Apply(target, patch)
		if err != nil {
			return
		}
		if want := mergeDecoded(decode(target), decode(patch)); !json.Valid(got) || !reflect.DeepEqual(decode(got), want) {
			t.Errorf("got %s, want %v", got, want)
		}
		if want := mergeTrees(target, patch); !bytes.Equal(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func decode(data []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	_ = d.Decode(&v) // an empty target is nil
	return v
}

func mergeDecoded(target, patch any) any {
	members, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	result, ok := target.(map[string]any)
	if !ok {
		result = map[string]any{}
	}
	for name, v := range members {
		if result[name] = mergeDecoded(result[name], v); v == nil {
			delete(result, name)
		}
	}
	return result
}
