package node

import (
	"os"
	"path/filepath"
	"testing"

	"hawser/edge/node/config"
)

// TestCompressionSwitch: on and off are words, not the booleans that YAML 1.1
// made of them, and reach the edge.
func TestCompressionSwitch(t *testing.T) {
	for _, test := range []struct {
		text string
		want bool
	}{{"on", true}, {`"on"`, true}, {"off", false}} {
		file := filepath.Join(t.TempDir(), "hawser.yml")
		if err := os.WriteFile(file, []byte("edge: {compression: "+test.text+", compression_min_bytes: 1KiB}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(config.Sources{Base: config.Dev(), File: file})
		if err != nil {
			t.Fatal(err)
		}
		if got := edgeConfig(c).Compression; got != test.want {
			t.Errorf("compression: %s: got %v, want %v", test.text, got, test.want)
		}
		if got := encoderOf(c).CompressMinBytes; got != 1024 {
			t.Errorf("compression_min_bytes: 1KiB: got %d", got)
		}
	}
}
