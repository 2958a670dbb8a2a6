package nonnull

import (
	"encoding/json"
	"testing"
)

func TestLists(t *testing.T) {
	type item struct {
		List []int `json:"list"`
	}
	v := &struct {
		item
		Map     map[string]int  `json:"map"`
		Nested  []*item         `json:"nested"`
		Any     map[string]any  `json:"any"`
		Pointer *item           `json:"pointer"`
		Raw     json.RawMessage `json:"raw"`
		Omitted item            `json:"omitted,omitzero"`
	}{Nested: []*item{{}, {[]int{1}}}, Any: map[string]any{"a": []string(nil), "b": nil}}
	before, _ := json.Marshal(v)
	got, err := json.Marshal(Lists(v))
	if want := `{"list":[],"map":{},"nested":[{"list":[]},{"list":[1]}],"any":{"a":[],"b":null},"pointer":null,"raw":null}`; string(got) != want || err != nil {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	if after, _ := json.Marshal(v); string(after) != string(before) {
		t.Errorf("the argument has changed from %s to %s", before, after)
	}
}
