package deploy

import (
	"bytes"
	"flag"
	"os"
	"reflect"
	"strings"
	"testing"

	"hawser/edge/node/config"
)

var rewrite = flag.Bool("rewrite", false, "rewrite hawser.yml")

const file = "hawser.yml"

// TestFileIsConfigDefault verifies that hawser.yml matches the output of
// "hawser config default".
func TestFileIsConfigDefault(t *testing.T) {
	var want bytes.Buffer
	if err := config.WriteDefaults(&want); err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		if err := os.WriteFile(file, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is not what hawser config default prints: run go test ./deploy -rewrite and read the diff", file)
	}
}

// TestFileLoads verifies that hawser.yml lacks only a key for client tokens. Once that key is
// set, loading the file must produce the default configuration.
func TestFileLoads(t *testing.T) {
	_, err := config.Load(config.Sources{Base: config.Default(), File: file})
	if err == nil || !strings.Contains(err.Error(), "no client could connect") || strings.Contains(err.Error(), "\n") {
		t.Errorf("as it is: got %v, want only the missing key", err)
	}
	want := config.Default()
	want.Channels[0].IsDefault = false // the file spells out the default rule
	want.Auth.HMACSecret = config.Secret(strings.Repeat("s", 32))
	got, err := config.Load(config.Sources{
		File:    file, // Base is empty, so every value must come from the file.
		Environ: []string{"HAWSER_AUTH_HMAC_SECRET=" + want.Auth.HMACSecret.Reveal()},
	})
	if err != nil {
		t.Fatalf("with a key: %v", err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the file says\n%+v\nthe defaults are\n%+v", got, want)
	}
}
