package config

import "testing"

// TestClusterWideKeysAreLive fails for a key that must be equal on all nodes but needs a restart,
// because such a key cannot be stored in the cluster.
func TestClusterWideKeysAreLive(t *testing.T) {
	for _, tt := range []struct{ section, exception string }{
		{"edge", "edge.tls_tickets"},
		{"auth", ""},
		{"paths", ""},
		{"hooks", ""},
		{"applications", ""},
		{"routes", ""},
		{"webhooks", ""},
		{"filters", ""},
	} {
		found := false
		for _, k := range Keys(Default()) {
			if k.Section() != tt.section && k.Path != tt.section || !k.IsClusterWide() {
				continue
			}
			found = true
			if want := k.Path != tt.exception; k.Live != want {
				t.Errorf("%s: got live %t, want %t", k.Path, k.Live, want)
			}
		}
		if !found {
			t.Errorf("%s has no cluster-wide key", tt.section)
		}
	}
}
