package clients

import (
	"os"
	"path/filepath"
	"testing"

	"hawser/edge/node/config"
)

// TestCompressionSwitch verifies that the values on and off are parsed as strings, not as
// YAML 1.1 booleans, and that the setting reaches the transport configuration.
func TestCompressionSwitch(t *testing.T) {
	for _, test := range []struct {
		text string
		want bool
	}{{"on", true}, {`"on"`, true}, {"off", false}} {
		file := filepath.Join(t.TempDir(), "hawser.yml")
		if err := os.WriteFile(file, []byte("edge: {compression: "+test.text+"}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(config.Sources{Base: config.Dev(), File: file})
		if err != nil {
			t.Fatal(err)
		}
		if got := edgeConfig(c).Compression; got != test.want {
			t.Errorf("compression: %s: got %v, want %v", test.text, got, test.want)
		}
	}
}
