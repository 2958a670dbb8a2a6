package embedded

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// The other tests simulate a reboot by changing the whole marker. A real reboot changes only the kernel's boot ID.
func TestNewBootIDIsAPowerLoss(t *testing.T) {
	const earlierBoot = "00000000-0000-4000-8000-000000000000"
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		t.Skipf("every crash counts as a power loss, because the boot ID is unavailable: %v", err)
	}
	p := startFilled(t)
	p.kill()
	p.start()
	if got := p.epoch(); got != "" {
		t.Fatalf("after a crash without a reboot: got the new epoch %q, want none", got)
	}

	p.kill()
	path := filepath.Join(p.store.dir, markerFile)
	text, err := os.ReadFile(path)
	p.check(err)
	p.check(os.WriteFile(path, bytes.ReplaceAll(text, bytes.TrimSpace(boot), []byte(earlierBoot)), 0o600))
	p.start()
	if p.epoch() == "" {
		t.Errorf("after a crash and a reboot: got the old epoch, want a new one; the server had written the marker %q", text)
	}
}
