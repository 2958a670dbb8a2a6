//go:build slow

package main

import (
	"io"
	"strings"
	"testing"
)

func TestFlags(t *testing.T) {
	for line, want := range map[string]string{
		"-platforms linux":                       "must have the form OS/ARCH",
		"-binary x":                              "requires exactly one platform",
		"dist":                                   "accepts only flags",
		"-binary main.go -platforms linux/amd64": "main.go: ",
		"-platforms linux/amd64,linux/amd64 extra": "accepts only flags",
	} {
		err := run(t.Context(), strings.Fields(line), io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error that says %q", line, err, want)
		}
	}
}
