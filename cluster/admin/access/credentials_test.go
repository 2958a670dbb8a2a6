package access_test

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"testing"

	"hawser/cluster/admin/access"
)

func TestNewToken(t *testing.T) {
	token, sum, err := access.NewToken(rand.Reader)
	digest := sha256.Sum256([]byte(token))
	if err != nil || sum != hex.EncodeToString(digest[:]) || len(token) < 40 {
		t.Errorf("got %q %q %v", token, sum, err)
	}
	parsed, err := access.ParseToken("ann:operator:" + sum)
	if err != nil || parsed.Role != access.Operator || parsed.Name != "ann" {
		t.Errorf("got %+v %v", parsed, err)
	}
	for _, bad := range []string{"", "ann", "ann:operator", "ann:king:" + sum, "ann:viewer:12", " :viewer:" + sum} {
		if _, err := access.ParseToken(bad); err == nil {
			t.Errorf("%q: got no error", bad)
		}
	}
}

func TestParseCertificate(t *testing.T) {
	for text, want := range map[string]access.Certificate{
		"CN:ann:operator":              {Match: "CN:ann", Role: access.Operator},
		"URI:urn:x:y:viewer":           {Match: "URI:urn:x:y", Role: access.Viewer},
		"OU:site reliability:admin":    {Match: "OU:site reliability", Role: access.Admin},
		"EMAIL:ann@example.org:viewer": {Match: "EMAIL:ann@example.org", Role: access.Viewer},
	} {
		if got, err := access.ParseCertificate(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, bad := range []string{"", "ann", "CN:ann", "ann:viewer", "CN::viewer", "X:ann:viewer", "CN:ann:king"} {
		if _, err := access.ParseCertificate(bad); err == nil || !strings.Contains(err.Error(), "must") {
			t.Errorf("%q: got %v, want an error that says what to write", bad, err)
		}
	}
}
