package acme

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"
)

// TestReleasedFile decodes a state file in the format of release 0.3.0, in which every field is set. The
// certificate must be usable, and encoding the state again must keep every field. The file must not change.
func TestReleasedFile(t *testing.T) {
	released, err := os.ReadFile("testdata/state-1.json")
	if err != nil {
		t.Fatal(err)
	}
	s, err := fileCodec.Decode(released)
	if err != nil {
		t.Fatal(err)
	}
	if _, missing := s.Certificate.splitNames([]string{"ws.example.test"}); missing != nil {
		t.Errorf("the certificate lacks %v", missing)
	}
	encoded, err := fileCodec.Encode(s)
	if err != nil {
		t.Fatal(err)
	}
	var got, want map[string]map[string]any
	if json.Unmarshal(encoded, &got) != nil || json.Unmarshal(released, &want) != nil || len(want) != 2 {
		t.Fatalf("cannot compare\n%s\nwith\n%s", encoded, released)
	}
	for part, fields := range want {
		for name, value := range fields {
			if !reflect.DeepEqual(got[part][name], value) {
				t.Errorf("%s.%s: got %v, want %v", part, name, got[part][name], value)
			}
		}
	}
}
