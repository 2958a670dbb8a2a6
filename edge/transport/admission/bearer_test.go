package admission

import "testing"

// TestBearer verifies the parsing of the Authorization header. Browsers send the
// credentials of a password-protected site in that header, and those must not be treated as
// a token.
func TestBearer(t *testing.T) {
	for header, want := range map[string]string{
		"": "", "Bearer a.b.c": "a.b.c", "bearer  a.b.c ": "a.b.c", "a.b.c": "a.b.c", "Bearer": "", "Basic YW5uOnB3": "", "Digest username=\"ann\"": "",
	} {
		if got := Bearer(header); got != want {
			t.Errorf("%q: got %q, want %q", header, got, want)
		}
	}
}
