package centrifugoproxy

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestIgnoredFields(t *testing.T) {
	for text, want := range map[string]string{
		`null`:                                     "",
		`{"idempotency_key":"","version":0}`:       "",
		`{"idempotency_key":"a","version":7}`:      "idempotency_key version",
		`{"override":{"presence":{"value":true}}}`: "override",
	} {
		var r *Result
		err := json.Unmarshal([]byte(text), &r)
		if got := strings.Join(r.IgnoredFields(), " "); err != nil || got != want {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
}
