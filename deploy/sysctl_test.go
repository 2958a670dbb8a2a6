package deploy

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

const sysctlFile = "sysctl.d/90-hawser.conf"

// sysctls returns the settings in 90-hawser.conf by key. It fails the test if a setting has no
// comment above it.
func sysctls(t *testing.T) map[string]string {
	t.Helper()
	settings := map[string]string{}
	reason := false
	for line := range strings.Lines(read(t, sysctlFile)) {
		line = strings.TrimSpace(line)
		switch {
		case line == "":
			reason = false
		case strings.HasPrefix(line, "#"):
			reason = true
		default:
			key, value, found := strings.Cut(line, " = ")
			if !found || !reason {
				t.Errorf("%q: want KEY = VALUE with its reason above it", line)
			}
			settings[key] = value
		}
	}
	return settings
}

// TestSysctlsExist verifies that each key exists in the running kernel. Keys that start with a
// hyphen are optional. So are the machine-wide keys (fs, net.core), which a container may hide.
func TestSysctlsExist(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("Linux only")
	}
	for key, value := range sysctls(t) {
		name, optional := strings.CutPrefix(key, "-")
		got, err := os.ReadFile(filepath.Join("/proc/sys", strings.ReplaceAll(name, ".", "/")))
		if err != nil {
			if !optional && strings.HasPrefix(name, "net.ipv4.") {
				t.Errorf("%s: no such setting in this kernel: %v", name, err)
			}
			continue
		}
		if has, want := len(strings.Fields(string(got))), len(strings.Fields(value)); has != want && has > 0 {
			t.Errorf("%s = %s: this kernel has %d numbers there", key, value, has)
		}
	}
}

// TestSysctlsFitTheUnit verifies that LimitNOFILE does not exceed fs.nr_open. Otherwise,
// systemd would refuse to start the service.
func TestSysctlsFitTheUnit(t *testing.T) {
	settings := sysctls(t)
	open, err := strconv.Atoi(settings["fs.nr_open"])
	if err != nil {
		t.Fatal(err)
	}
	limit, err := strconv.Atoi(unit(t, unitFile)["LimitNOFILE"][0])
	if err != nil || limit > open {
		t.Errorf("LimitNOFILE %d: want at most fs.nr_open %d", limit, open)
	}
}
