//go:build slow

package balancer

import (
	"io"
	"net"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func TestAgentLine(t *testing.T) {
	status, address := open(t)
	for _, tt := range states {
		status.Store(&tt.status)
		for _, asked := range []string{"state\n", ""} {
			c, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			io.WriteString(c, asked)
			c.SetReadDeadline(time.Now().Add(testkit.Patience))
			got := make([]byte, len(tt.line))
			if _, err := io.ReadFull(c, got); err != nil || string(got) != tt.line {
				t.Errorf("%s, asked %q: got %q, %v, want %q", tt.name, asked, got, err, tt.line)
			}
			c.Close()
		}
	}
}
