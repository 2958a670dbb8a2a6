package serve

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"hawser/edge/node"
	"hawser/edge/node/config"
)

// TestHush verifies that the text log shows only problems and slow-start messages until the
// banner is printed. The JSON log is not filtered.
func TestHush(t *testing.T) {
	for format, want := range map[string]string{
		"text": node.StillStarting + ", disk is full, after",
		"json": "serving, " + node.StillStarting + ", disk is full, after",
	} {
		var out bytes.Buffer
		cfg := config.Dev()
		cfg.Node.LogFormat = format
		over := new(atomic.Bool)
		log := withStartupFilter(newLogger(&out, cfg, slog.LevelInfo), cfg, over).With("node", "node-1")
		log.Info("serving")
		log.Info(node.StillStarting)
		log.Warn("disk is full")
		over.Store(true)
		log.Info("after")
		var got []string
		for line := range strings.Lines(out.String()) {
			for _, message := range []string{"serving", node.StillStarting, "disk is full", "after"} {
				if strings.Contains(line, message) {
					got = append(got, message)
				}
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %v, want %s", format, got, want)
		}
	}
}
