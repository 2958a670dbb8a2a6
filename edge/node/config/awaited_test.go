package config

import (
	"strings"
	"testing"
)

func TestNoWarningsAboutAwaitedSettings(t *testing.T) {
	c := Default()
	c.Applications.Listen = "127.0.0.1:8060"
	for source, want := range map[Source]bool{FromFiles: true, Awaited: false} {
		c.Source = source
		if got := strings.Join(c.Warnings(), "\n"); strings.Contains(got, "no backend can call") != want {
			t.Errorf("source %v: got %q, want the warning: %v", source, got, want)
		}
	}
}
