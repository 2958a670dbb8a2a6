//go:build slow

package client

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestVectors runs the client conformance vectors in proto/vectors with both subprotocols.
// The README in that directory describes the steps.
func TestVectors(t *testing.T) {
	files, err := filepath.Glob("../../proto/vectors/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no vectors: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var parsed struct {
			Vectors []struct {
				Name  string
				URLs  []string
				Token bool
				Steps []object
			}
		}
		if err := json.Unmarshal(text, &parsed); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for _, v := range parsed.Vectors {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".json")+"/"+v.Name, func(t *testing.T) {
				bubble(t, func(t *testing.T, p Protocol) { newStage(t, p, v.URLs, v.Token).play(v.Steps) })
			})
		}
	}
}
