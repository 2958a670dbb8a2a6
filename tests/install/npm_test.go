//go:build slow

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNPM installs the JavaScript SDK from a tarball that was downloaded from a node,
// following the README. It also installs directly from the node's URL.
func TestNPM(t *testing.T) {
	required(t, "curl", "git", "npm", "node")
	n := dev(t, filepath.Join(unpacked(t), "hawser"))
	script, err := os.ReadFile("testdata/app.mjs")
	if err != nil {
		t.Fatal(err)
	}
	env := environ("npm_config_cache="+t.TempDir(), "npm_config_audit=false", "npm_config_fund=false",
		"npm_config_update_notifier=false",
		"npm_config_allow_remote=none") // the default since npm 12
	version := strings.TrimPrefix(hosted(t).tag, "v")
	url := "http://" + n.edge + "/hawser"
	for name, steps := range map[string][]string{
		"from a node":           {"npm install --allow-remote=root " + url + ".tgz"},
		"a version from a node": {"npm install --allow-remote=root " + url + "-" + version + ".tgz"},
		"from a file of the node": {"curl -fO " + url + ".tgz", "npm install ./hawser.tgz",
			"rm -r node_modules", "npm ci"},
		"as in a Dockerfile": {
			"curl -fOJ " + url + ".tgz && npm install ./hawser-*.tgz && test -f hawser-" + version + ".tgz",
			"mkdir image && cp package*.json hawser-*.tgz image && rm -r node_modules hawser-*.tgz",
			"cd image && npm ci && mv node_modules ..",
		},
	} {
		t.Run(name, func(t *testing.T) {
			app := t.TempDir()
			write(t, filepath.Join(app, "package.json"), `{"name": "app", "version": "1.0.0"}`)
			write(t, filepath.Join(app, "app.mjs"), string(script))
			for _, step := range steps {
				run(t, app, env, "sh", "-c", step)
			}
			// Node.js 20 needs a flag to enable WebSocket.
			program := append([]string{"node"}, webSocketFlag(t)...)
			got := run(t, app, env, append(program, "app.mjs", "ws://"+n.edge+"/ws/demo")...)
			if got != "got \"hello\"\n" {
				t.Errorf("the program printed %q, want the message", got)
			}
		})
	}
}

func webSocketFlag(t *testing.T) []string {
	t.Helper()
	if strings.HasPrefix(run(t, ".", environ(), "node", "--version"), "v20.") {
		return []string{"--experimental-websocket"}
	}
	return nil
}
