package sources

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

// TestReleasedFile verifies that the files of release 0.6.0 are read completely, and written in the same format.
func TestReleasedFile(t *testing.T) {
	for text, want := range map[string]Set{
		`{"tenants":["acme","demo"],"directs":true}` + "\n": {Tenants: []string{"acme", "demo"}, Directs: true},
		`{"all_tenants":true}` + "\n":                       {AllTenants: true},
	} {
		file := filepath.Join(t.TempDir(), "unnumbered.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r := New(Config{File: file})
		if err := r.load(); err != nil || !reflect.DeepEqual(r.Known(), want) {
			t.Errorf("%q: got %+v and the error %v, want %+v", text, r.Known(), err, want)
		}
		r.cfg.File, r.saved = file+".new", nil
		r.save()
		if got, err := os.ReadFile(r.cfg.File); string(got) != text {
			t.Errorf("got the file %q and the error %v, want %q", got, err, text)
		}
	}
}
