package fabric

import (
	"testing"

	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// freeAddress returns an address that is not in use.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := freeport.Hold(testkit.Host(t))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
