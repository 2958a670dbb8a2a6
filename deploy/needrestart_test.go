//go:build slow

package deploy

import (
	"os/exec"
	"strings"
	"testing"
)

// TestNeedrestartOverride evaluates the override and looks up services as needrestart 3.6 does.
func TestNeedrestartOverride(t *testing.T) {
	const source, target = "packages/needrestart.conf", "/etc/needrestart/conf.d/hawser.conf"
	for _, installer := range []string{
		"packages/nfpm.yml", userDataFile, "cluster-3vm.sh", "manual/operate/install.md",
	} {
		if text := read(t, installer); !strings.Contains(text, source) || !strings.Contains(text, target) {
			t.Errorf("%s does not install %s as %s", installer, source, target)
		}
	}
	if _, err := exec.LookPath("perl"); err != nil {
		t.Skip(err)
	}
	const script = `use strict; my %nrconf = (override_rc => {qr(^dbus) => 0});
		eval shift; die $@ if $@;
		for my $service (@ARGV) {
			my ($match) = grep { $service =~ /$_/ } keys %{$nrconf{override_rc}};
			print "$service " if !defined $match || $nrconf{override_rc}{$match};
		}`
	out, err := exec.CommandContext(t.Context(), "perl", "-e", script, read(t, source), "hawser.service",
		"dbus.service", "hawser-backend.service").CombinedOutput()
	if want := "hawser-backend.service "; err != nil || string(out) != want {
		t.Errorf("restarted services: got %q and %v, want %q", out, err, want)
	}
}
