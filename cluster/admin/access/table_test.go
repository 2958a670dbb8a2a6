package access_test

import (
	"crypto/rand"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"hawser/cluster/admin/access"
)

// TestTokensFileOfNotepad verifies that a leading byte order mark does not become part of
// the first token's name.
func TestTokensFileOfNotepad(t *testing.T) {
	token, sum, err := access.NewToken(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "tokens.txt")
	if err := os.WriteFile(path, []byte("\ufeffann operator "+sum+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := access.New(access.Config{TokensFile: path})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest("GET", "/v1/nodes", nil)
	r.Header.Set("Authorization", "Bearer "+token)
	if actor, bad := table.Identify(r, false, nil); bad != nil || actor.Name != "ann" || actor.Role != access.Operator {
		t.Errorf("got %+q, %v, want ann, an operator", actor.Name, bad)
	}
}

func TestClip(t *testing.T) {
	if got, want := access.Clip("ann\n\u009b1m\u202e\u2028é"), "ann__1m__é"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := access.Clip("x" + strings.Repeat("é", 100)); len(got) != 127 || !utf8.ValidString(got) {
		t.Errorf("got %q of %d bytes, want whole characters", got, len(got))
	}
}
