package admission

import (
	"strings"
	"testing"
)

// TestCheckStartAcceptsEveryPrefix verifies that a request may arrive in pieces of any size.
func TestCheckStartAcceptsEveryPrefix(t *testing.T) {
	for _, request := range []string{
		"GET /ws/demo HTTP/1.1\r\nHost: x\r\n",
		"PROPFIND / HTTP/1.0\r\n",
		"M-SEARCH * HTTP/1.1\r\n",
		"GET /" + strings.Repeat("a", 2*maxStartBytes) + " HTTP/1.1\r\n",
	} {
		for n := range len(request) + 1 {
			if refusal := CheckStart([]byte(request[:n])); refusal != nil {
				t.Errorf("%q: got %v", request[:n], refusal)
			}
		}
	}
}
