package operate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestEventsFollow verifies that the command stops after --count events and prints one JSON
// document per line. A stream starts with one reset event, and a weight change produces a
// ring event and a node event. Any four events therefore include a node event.
func TestEventsFollow(t *testing.T) {
	f := hawser.Cluster(t, nil)
	f.URLs = f.URLs[:1]
	for _, tt := range []struct{ format, want string }{
		{"json", `"kind":"node"`},
		{"yaml", "kind: node"},
		{"table", "n2 is active, weight "},
	} {
		done := make(chan commandtest.Result, 1)
		go func() { done <- f.Run("cluster", "events", "--count", "4", "-o", tt.format) }() // the test receives the result below
		var got commandtest.Result
		for weight := 1; got.Stdout == ""; weight++ { // repeat until the event stream is open
			if r := f.Run("node", "weight", "n2", fmt.Sprint(weight)); r.Code != command.ExitOK {
				t.Fatalf("%+v", r)
			}
			select {
			case got = <-done:
			default:
			}
		}
		if got.Code != command.ExitOK || !strings.Contains(got.Stdout, tt.want) {
			t.Errorf("%s: got %+v", tt.format, got)
		}
	}
}

// TestEventsRecent verifies that --recent prints past events without waiting for a new one.
func TestEventsRecent(t *testing.T) {
	f := hawser.Cluster(t, nil)
	f.URLs = f.URLs[:1]
	// Leave the ring frozen. After an unfreeze, a node that missed the intermediate state
	// would see no change.
	if r := f.Run("cluster", "freeze"); r.Code != command.ExitOK {
		t.Fatalf("%+v", r)
	}
	for deadline := time.Now().Add(30 * time.Second); ; { // the node sees the new ring after a short delay
		r := f.Run("cluster", "events", "--recent", "1", "--count", "2")
		if r.Code == command.ExitOK && strings.Contains(r.Stdout, "frozen: ") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("got %+v, want the freeze", r)
		}
	}
}
