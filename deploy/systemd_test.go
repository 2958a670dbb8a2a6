package deploy

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const unitFile = "systemd/hawser.service"

// unit parses a systemd unit file and returns the values of each key in file order.
func unit(t *testing.T, path string) map[string][]string {
	t.Helper()
	keys := map[string][]string{}
	for line := range strings.Lines(read(t, path)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "[") {
			continue
		}
		key, value, found := strings.Cut(line, "=")
		if !found {
			t.Fatalf("%s: %q is no setting", path, line)
		}
		keys[key] = append(keys[key], value)
	}
	return keys
}

func seconds(t *testing.T, value []string) time.Duration {
	t.Helper()
	if len(value) != 1 {
		t.Fatalf("got %q, want one number of seconds", value)
	}
	n, err := strconv.Atoi(value[0])
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(n) * time.Second
}

// parts is the number of components that a node closes in sequence after draining.
// closeTimeout is the time limit for each component (see edge/node/component).
const parts, closeTimeout = 6, 5 * time.Second

func TestUnitFitsTheConfiguration(t *testing.T) {
	u := unit(t, unitFile)
	text := read(t, clusterFile)
	cfg, err := loadCluster(t, text, nodeEnv(t, text))
	if err != nil {
		t.Fatal(err)
	}
	if stop, least := seconds(t, u["TimeoutStopSec"]), cfg.Node.DrainTimeout+parts*closeTimeout; stop < least {
		t.Errorf("TimeoutStopSec %v: want %v or more, or the drain of %s is cut short", stop, least, clusterFile)
	}
	files, err := strconv.Atoi(u["LimitNOFILE"][0])
	if least := 2*cfg.Edge.MaxConnections + 1000; err != nil || files < least {
		t.Errorf("LimitNOFILE %v: want %d or more for max_connections of %s, each of which may be relayed",
			files, least, clusterFile)
	}
	for key, want := range map[string]string{
		"Type":            "notify",
		"NotifyAccess":    "main",
		"KillSignal":      "SIGTERM",
		"KillMode":        "mixed",
		"ExecReload":      "/bin/kill -HUP $MAINPID",
		"ExecStart":       "/usr/local/bin/hawser serve --config /etc/hawser/hawser.yml",
		"Restart":         "always",
		"StateDirectory":  strings.TrimPrefix(cfg.Node.DataDir, "/var/lib/"),
		"EnvironmentFile": "-/etc/hawser/node.env",
	} {
		if got := strings.Join(u[key], " "); got != want {
			t.Errorf("%s=%s: want %s", key, got, want)
		}
	}
	families := strings.Fields(strings.Join(u["RestrictAddressFamilies"], " "))
	if !slices.Contains(families, "AF_NETLINK") {
		t.Errorf(
			"RestrictAddressFamilies %v: want AF_NETLINK, or the NATS inside cannot ask for the machine's addresses",
			families)
	}
	if u["ProcSubset"] != nil {
		t.Error("ProcSubset hides /proc/sys/net/core/somaxconn: listeners would have a backlog of 128")
	}
}
