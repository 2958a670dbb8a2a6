//go:build slow

package route

import "testing"

// running is the shop server of the current test.
var running *shop

// StartShop runs a grpcserver until the test ends, and returns its address.
func StartShop(t *testing.T, with ...string) string {
	t.Helper()
	running = startShop(t, "127.0.0.1:0", with...)
	return running.address
}

// ShopSays waits for the next line of output from the grpcserver and returns it.
func ShopSays(t *testing.T) string {
	t.Helper()
	return running.line()
}
