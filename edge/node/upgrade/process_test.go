package upgrade

import (
	"bytes"
	"encoding/gob"
	"errors"
	"strings"
	"testing"

	"hawser/cluster/membership"
	"hawser/edge/node/config"
	"hawser/edge/transport/handover"
)

// A rollback must restore every setting, including secrets.
func TestEncodeConfig(t *testing.T) {
	want := config.Dev().Resolve()
	want.Auth.HMACSecret = "a secret that is long enough to be accepted"
	encoded, err := encodeConfig(want)
	if err != nil {
		t.Fatal(err)
	}
	var got config.Config
	if err := gob.NewDecoder(bytes.NewReader(encoded)).Decode(&got); err != nil {
		t.Fatal(err)
	}
	if live, restart := want.Changed(got); len(live)+len(restart) > 0 {
		t.Errorf("keys changed by encoding: %v and %v", live, restart)
	}
}

func TestCheckUpgrade_StateVersion(t *testing.T) {
	cfg := config.Dev().Resolve()
	cfg.Node.DataDir = t.TempDir()
	if _, err := membership.NextIncarnation(cfg.Node.DataDir, cfg.Node.ID); err != nil {
		t.Fatal(err)
	}
	running := upgradeCheckOf(cfg)
	if err := Check(cfg, running, "devel"); err != nil && handover.Supported {
		t.Errorf("same version: %v", err)
	}
	running.Versions = map[string]int{"process": handover.Version + 1}
	if err := Check(cfg, running, "devel"); !errors.Is(err, handover.ErrUnsupported) {
		t.Errorf("another version: got %v, want ErrUnsupported", err)
	}
}

// The NATS ports are closed during an upgrade, so their address must still belong to the machine.
func TestCheckReopenedAddresses(t *testing.T) {
	cfg := config.Dev().Resolve()
	if err := checkReopenedAddresses(cfg); err != nil {
		t.Errorf("loopback addresses: %v", err)
	}
	cfg.NATS.Listen = "192.0.2.1:4222" // reserved for documentation, RFC 5737
	if err := checkReopenedAddresses(cfg); err == nil || !strings.Contains(err.Error(), "nats.listen") {
		t.Errorf("an address of another machine: got %v, want an error about nats.listen", err)
	}
}
