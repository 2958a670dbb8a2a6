package clients

import (
	"testing"

	"hawser/edge/node/config"
)

func TestOnlyALocalDemoLinksToTheConsole(t *testing.T) {
	for listen, want := range map[string]string{
		"127.0.0.1:8080": "http://127.0.0.1:8090/console/",
		":8080":          "",
		"10.0.0.1:8080":  "",
	} {
		cfg := config.Default()
		cfg.Edge.Listen = listen
		if got := consoleURL(cfg, "[::]:8090"); got != want {
			t.Errorf("edge.listen %s: got %q, want %q", listen, got, want)
		}
	}
}
