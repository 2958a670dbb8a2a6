package actors

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
)

// lockedBuffer is a log buffer that a test can read while actors write to it.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// TestPanicIsLoggedWithItsStack verifies that the log line for a panic includes the stack
// trace needed to locate the bug.
func TestPanicIsLoggedWithItsStack(t *testing.T) {
	for name, test := range map[string]struct {
		breakIt func(*world, *client)
		place   string // location of the panic
	}{
		"connection": {func(w *world, c *client) { c.conn.send(bogus{}) }, "session.(*Session).Step session.go:"},
		"shard":      {func(w *world, _ *client) { w.system.shards[0].send(leave{}) }, "actors.(*shard)."},
		"transport": {func(_ *world, c *client) {
			c.set(&c.broken, true)
			c.say(pingMessage(9))
		}, "Flush fake_test.go:"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, func(c *Config) { c.Shards = 1 })
			log := new(lockedBuffer)
			w.system.log = slog.New(slog.NewTextHandler(log, nil))
			test.breakIt(w, w.dial("ann"))
			w.settle()
			_, stack, _ := strings.Cut(log.String(), `stack="`)
			first, _, _ := strings.Cut(stack, " < ")
			if !strings.Contains(first, test.place) {
				t.Errorf("got %s, want a stack that begins at %s", log, test.place)
			}
		})
	}
}
