package names

import (
	"strings"
	"testing"
)

func TestCheckEvent(t *testing.T) {
	for _, name := range []string{"", "created", `App\Events\OrderShipped`, "client-typing:start", "new order", "größe", strings.Repeat("e", MaxEventBytes)} {
		if err := CheckEvent(name); err != nil {
			t.Errorf("%q: got %v, want no error", name, err)
		}
	}
	for _, name := range []string{"a\r\nHw-User: root", "a\ndata: 1", "a\x00", "a\u0085b", "\x1b[2J", " a", "a ", "\xff", strings.Repeat("e", MaxEventBytes+1)} {
		if CheckEvent(name) == nil {
			t.Errorf("%q: got no error", name)
		}
	}
}
