package admission

import "testing"

// TestBearer: browsers send the login of a protected site along, which is no
// token.
func TestBearer(t *testing.T) {
	for header, want := range map[string]string{
		"": "", "Bearer a.b.c": "a.b.c", "bearer  a.b.c ": "a.b.c", "a.b.c": "a.b.c", "Bearer": "", "Basic YW5uOnB3": "", "Digest username=\"ann\"": "",
	} {
		if got := Bearer(header); got != want {
			t.Errorf("%q: got %q, want %q", header, got, want)
		}
	}
}
