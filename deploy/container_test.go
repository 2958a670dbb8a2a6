package deploy

import (
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
)

// TestContainerFile verifies that the image's configuration loads once the two documented
// secrets are set. The node must listen on all interfaces and finish draining before Docker
// kills it.
func TestContainerFile(t *testing.T) {
	const file = "hawser-container.yml"
	environ := []string{"HAWSER_AUTH_HMAC_SECRET=" + strings.Repeat("s", 43), "HAWSER_NATS_TOKEN=t"}
	for _, entry := range environ {
		if name, _, _ := strings.Cut(entry, "="); !strings.Contains(read(t, file), name) {
			t.Errorf("%s does not name %s", file, name)
		}
	}
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: file, Environ: environ})
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{cfg.Edge.Listen, cfg.NATS.Listen, cfg.Admin.Listen} {
		if !strings.HasPrefix(address, ":") {
			t.Errorf("%s: want all interfaces, or no published port reaches it", address)
		}
	}
	cfg, err = config.Load(config.Sources{Base: config.Default(), File: file, Environ: environ[:1]})
	if err != nil || !config.IsLocal(cfg.NATS.Listen) {
		t.Errorf("without a NATS token: got %v and nats.listen %q, want loopback", err, cfg.NATS.Listen)
	}
	const killed = 10 * time.Second // default timeout of "docker stop"
	if cfg.Node.DrainTimeout >= killed {
		t.Errorf("drain_timeout %v: want less than the %v of docker stop", cfg.Node.DrainTimeout, killed)
	}
}
