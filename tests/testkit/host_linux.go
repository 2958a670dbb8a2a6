package testkit

import (
	"fmt"
	"hash/fnv"
	"os"
	"strings"
	"testing"
)

// Host returns a loopback address that is reserved for the servers of this test and its
// subtests. A server can bind its port again after a restart, because outgoing connections
// use 127.0.0.1 and other tests listen on other addresses.
func Host(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	h := fnv.New32a()
	_, _ = fmt.Fprint(h, os.Getpid(), name) // writing to a hash never fails
	n := h.Sum32()
	return fmt.Sprintf("127.%d.%d.%d", 2+n%250, 2+n/250%250, 2+n/250/250%250)
}
