package remote

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestAddressOfAHandwrittenConfiguration(t *testing.T) {
	for _, tc := range []struct{ name, file, variable, want string }{
		{"another address", "admin: {listen: 127.0.0.2:9090}", "", "http://127.0.0.2:9090"},
		{"all interfaces", "admin: {listen: ':9090'}", "", "http://127.0.0.1:9090"},
		{"TLS", "admin: {listen: 127.0.0.2:9090, tls_cert_file: node.crt}", "", "https://127.0.0.2:9090"},
		{"a mistake elsewhere", "admin: {listen: 127.0.0.2:9090}\nedge: {nonsense: 1}", "", "http://127.0.0.2:9090"},
		{"a variable", "admin: {listen: 127.0.0.2:9090}", "HAWSER_ADMIN_LISTEN=127.0.0.3:9091", "http://127.0.0.3:9091"},
		{"HAWSER_ADMIN", "admin: {listen: 127.0.0.2:9090}", "HAWSER_ADMIN=http://127.0.0.4:1", "http://127.0.0.4:1"},
		{"a free port", "admin: {listen: 127.0.0.2:0}", "", DefaultAdmin},
		{"no address", "{}", "", DefaultAdmin},
	} {
		file := filepath.Join(t.TempDir(), "hawser.yml")
		if err := os.WriteFile(file, []byte(tc.file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := DefaultAddresses([]string{"HAWSER_CONFIG=" + file, tc.variable}); !slices.Equal(got, []string{tc.want}) {
			t.Errorf("%s: got %v, want %s", tc.name, got, tc.want)
		}
	}
}
