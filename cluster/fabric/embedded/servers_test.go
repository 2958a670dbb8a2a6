package embedded

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestServersCountAMajority verifies that a node is not ready unless it receives peer heartbeats
// from a majority of the servers. Servers that left long ago are not counted.
func TestServersCountAMajority(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := &Servers{self: "n1", timeout: 3 * time.Second, lastHeartbeat: map[string]time.Time{}, foreign: map[string]bool{}}
	hear := func(at time.Duration, nodes ...string) {
		for _, n := range nodes {
			s.RecordHeartbeat(n, "", start.Add(at))
		}
	}
	want := func(at time.Duration, text string) {
		t.Helper()
		if err := s.checkMajority(start.Add(at)); fmt.Sprint(err) != "<nil>" && text == "" || !strings.Contains(fmt.Sprint(err), text) {
			t.Errorf("after %v: got %v, want %q", at, err, text)
		}
	}
	want(0, "") // no heartbeats yet, so this may be the only server
	hear(0, "n1", "n2", "n3")
	want(3*time.Second, "")
	hear(4*time.Second, "n2")
	want(5*time.Second, "")
	want(8*time.Second, "only 1 of 3")
	hear(9*time.Second, "n3")
	want(9*time.Second, "")
	hear(10*time.Second, "n4") // two out of four is not a majority
	want(12*time.Second, "")
	want(14*time.Second, "only 1 of 4")
	want(20*time.Minute, "") // the servers have expired; JetStream's state is reliable by now
	if err := (*Servers)(nil).checkMajority(start); err != nil {
		t.Errorf("without a cluster: got %v", err)
	}
}
