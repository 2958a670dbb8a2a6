package config

import (
	"strings"
	"testing"
)

// TestErrorsHidePasswords verifies that the error for an invalid URL does not reveal the
// URL's credentials.
func TestErrorsHidePasswords(t *testing.T) {
	for _, key := range urlKeys {
		for _, url := range []string{"gopher://app:hunter2@127.0.0.1", "app:hunter2@127.0.0.1:bad", "gopher://hunter2@127.0.0.1/x"} {
			_, err := Load(Sources{Base: Dev(), Flags: map[string]string{key: url}})
			if err == nil || !strings.Contains(err.Error(), key) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s %s: got %v, want a complaint without the password", key, url, err)
			}
		}
	}
}
