package route

import (
	"slices"
	"testing"

	"hawser/actors/ports"
)

// TestFallback checks that the fallback receives only authorized calls that have no route.
func TestFallback(t *testing.T) {
	var offered []string
	table, err := New([]Route{{RPC: "shop.*", Subject: "shop.*"}}, Deps{
		Request: func(_, _, _, _, _, _ string, _ []byte, done func([]byte, error)) { done(nil, nil) },
		Fallback: func(c ports.Call) bool {
			offered = append(offered, c.Method)
			return c.Method == "cart.add"
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	for _, tc := range []struct {
		method                   string
		unauthenticated, handled bool
	}{
		{"shop.order", false, true},
		{"cart.add", false, true},
		{"clock.now", false, false},
		{"cart.add", true, true}, // rejected by the table
	} {
		call := ports.Call{Conn: t, Tenant: "demo", Method: tc.method, Unauthenticated: tc.unauthenticated, Respond: func(ports.Response) {}}
		if got := table.Call(call); got != tc.handled {
			t.Errorf("%+v: got handled %v", tc, got)
		}
	}
	if want := []string{"cart.add", "clock.now"}; !slices.Equal(offered, want) {
		t.Errorf("the fallback received %q, want %q", offered, want)
	}
}
