package sessions

import (
	"os"
	"path/filepath"
	"testing"

	"hawser/edge/node/config"
)

func TestCompressionMinBytes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(file, []byte("edge: {compression: on, compression_min_bytes: 1KiB}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(config.Sources{Base: config.Dev(), File: file})
	if err != nil {
		t.Fatal(err)
	}
	if got := encoderOf(c).CompressMinBytes; got != 1024 {
		t.Errorf("compression_min_bytes: 1KiB: got %d", got)
	}
}
