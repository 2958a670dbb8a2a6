package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestKubernetesServiceLinks verifies that Load ignores the variables that Kubernetes adds
// to every container for a Service named hawser.
func TestKubernetesServiceLinks(t *testing.T) {
	links := []string{
		"HAWSER_SERVICE_HOST=10.0.0.1", "HAWSER_SERVICE_PORT=80", "HAWSER_SERVICE_PORT_HTTP=80",
		"HAWSER_PORT=tcp://10.0.0.1:80", "HAWSER_PORT_80_TCP=tcp://10.0.0.1:80", "HAWSER_PORT_80_TCP_ADDR=10.0.0.1",
		"HAWSER_ADMIN_SERVICE_HOST=10.0.0.2", "HAWSER_ADMIN_PORT=tcp://10.0.0.2:8090", "HAWSER_ADMIN_PORT_8090_TCP_PROTO=tcp",
	}
	if _, err := Load(Sources{Base: good(), Environ: links}); err != nil {
		t.Error(err)
	}
	if got := EnvironWarnings(links); got != nil {
		t.Errorf("got %q, want nothing: a cluster has them by the dozen", got)
	}
}

// TestForeignVariables verifies that HAWSER_ variables from images, platforms and
// applications have no effect and are listed in a single warning.
func TestForeignVariables(t *testing.T) {
	foreign := []string{"HAWSER_API_KEY=k", "HAWSER_BASE_URL=/", "HAWSER_DEBUG=1", "HAWSER_ENV=production", "HAWSER_HOME=/opt", "HAWSER_HOST=h",
		"HAWSER_IMAGE=hawser:1", "HAWSER_IMAGE_TAG=1", "HAWSER_NAME=/web/hawser", "HAWSER_NAMESPACE=prod", "HAWSER_PASSWORD=p", "HAWSER_PORT=9000", "HAWSER_RELEASE=r",
		"HAWSER_REPLICA_COUNT=3", "HAWSER_REVISION=r", "HAWSER_SECRET=s", "HAWSER_SHA256=0", "HAWSER_TAG=t", "HAWSER_TOKEN=t", "HAWSER_URL=ws://h/ws/demo",
		"HAWSER_USER=u", "HAWSER_VERSION=1.0", "HAWSER_WS_URL=ws://h"}
	ours := []string{"HAWSER_CONFIG=x", "HAWSER_ADMIN=x", "HAWSER_ADMIN_TOKEN=x", "HAWSER_EDGE_LISTEN=127.0.0.1:1", "HAWSER_EMPTY=", "PATH=/bin"}
	c, err := Load(Sources{Base: good(), Environ: foreign})
	if err != nil || !reflect.DeepEqual(c, good()) {
		t.Errorf("got %v, want a configuration without them", err)
	}
	got := EnvironWarnings(append(ours, foreign...))
	if len(got) != 1 {
		t.Fatalf("got %q, want one warning", got)
	}
	_, list, _ := strings.Cut(got[0], ": ignoring ")
	list, _, _ = strings.Cut(list, ": ")
	var want []string
	for _, entry := range foreign {
		name, _, _ := strings.Cut(entry, "=")
		want = append(want, name)
	}
	if list != strings.Join(want, ", ") {
		t.Errorf("got %s, want %s", list, want)
	}
	if got := EnvironWarnings(ours); got != nil {
		t.Errorf("got %q for what hawser reads itself, want nothing", got)
	}
	if got := EnvironWarnings([]string{"HAWSER_\x1b[31m=1"}); len(got) != 1 || strings.Contains(got[0], "\x1b") {
		t.Errorf("got %q, want it without a control character", got)
	}
}

// TestMisspeltVariables verifies that a misspelled setting is an error. The error suggests
// the correct name if possible.
func TestMisspeltVariables(t *testing.T) {
	for entry, meant := range map[string]string{
		"HAWSER_EGDE_LISTEN=x":   "HAWSER_EDGE_LISTEN",
		"HAWSER_EDGE_LISTN=x":    "HAWSER_EDGE_LISTEN",
		"HAWSER_NODEID=x":        "HAWSER_NODE_ID",
		"HAWSER_CHANNEL=x":       "HAWSER_CHANNELS",
		"HAWSER_CONFG=x":         "HAWSER_CONFIG",
		"HAWSER_DATA_DIR=/data":  "HAWSER_NODE_DATA_DIR", // ignoring this would put the data in the wrong directory
		"HAWSER_LOG_LEVEL=debug": "HAWSER_NODE_LOG_LEVEL",
		"HAWSER_HMAC_SECRET=x":   "HAWSER_AUTH_HMAC_SECRET",
		"HAWSER_EDGE_PORT=9000":  "",
		"HAWSER_NATS_SERVERS=x":  "",
	} {
		name, _, _ := strings.Cut(entry, "=")
		_, err := Load(Sources{Base: good(), Environ: []string{entry}})
		if err == nil || !strings.HasPrefix(err.Error(), name+": unknown environment variable") || !strings.Contains(err.Error(), meant) {
			t.Errorf("%s: got %v, want an error that says %q", entry, err, meant)
		}
		if got := EnvironWarnings([]string{entry}); got != nil {
			t.Errorf("%s: got the warning %q beside the error", entry, got)
		}
	}
}

// installation writes a configuration file and its node.env.
func installation(t *testing.T, config, variables string) (file string) {
	t.Helper()
	file = writeFile(t, "hawser.yml", config)
	if err := os.WriteFile(EnvFile(file), []byte(variables), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestEnvFile verifies that node.env overrides the configuration file, and that the
// environment overrides node.env.
func TestEnvFile(t *testing.T) {
	file := installation(t, "edge: {listen: 127.0.0.1:1}\ncluster: {zone: a}\nnode: {id: a}", "HAWSER_EDGE_LISTEN=127.0.0.1:2\nHAWSER_CLUSTER_ZONE=b\nOTHER=1\nHAWSER_NODE_ID=\n")
	c, err := Load(Sources{Base: good(), File: file, EnvFile: EnvFile(file), Environ: []string{"HAWSER_CLUSTER_ZONE=c"}})
	if err != nil || c.Edge.Listen != "127.0.0.1:2" || c.Cluster.Zone != "c" || c.Node.ID != "a" {
		t.Errorf("got listen %s, zone %s, id %s, %v", c.Edge.Listen, c.Cluster.Zone, c.Node.ID, err)
	}
	if _, err := Load(Sources{Base: good(), EnvFile: "/nowhere/node.env"}); err != nil {
		t.Errorf("without the file: %v", err)
	}
	file = installation(t, "", "\nHAWSER_EDGE_SHARDS=many\nHAWSER_EGDE_LISTEN=x\n")
	_, err = Load(Sources{Base: good(), EnvFile: EnvFile(file)})
	for _, want := range []string{`node.env:2: edge.shards: "many": must be a whole number`, `node.env:3: unknown environment variable (did you mean "HAWSER_EDGE_LISTEN"?)`} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// TestWithoutEnvFile verifies that only the variables that a supervisor loaded from
// node.env are removed.
func TestWithoutEnvFile(t *testing.T) {
	file := installation(t, "", "HAWSER_EDGE_ORIGINS=https://a.example\nHAWSER_NODE_ID=a\nPATH=/bin\n")
	environ := []string{"PATH=/bin", "HAWSER_EDGE_ORIGINS=https://a.example", "HAWSER_NODE_ID=b"}
	if got, want := WithoutEnvFile(environ, EnvFile(file)), []string{"PATH=/bin", "HAWSER_NODE_ID=b", envFileMark}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	marked := []string{"HAWSER_NODE_ID=a", envFileMark}
	if got := WithoutEnvFile(marked, EnvFile(file)); !slices.Equal(got, marked) {
		t.Errorf("a second call: got %q, want %q", got, marked)
	}
	if err := os.Chmod(EnvFile(file), 0); err != nil {
		t.Fatal(err)
	}
	_, err := Load(Sources{Base: good(), EnvFile: EnvFile(file), Environ: marked})
	if os.Geteuid() != 0 && !strings.Contains(fmt.Sprint(err), "permission denied") { // root can read any file
		t.Errorf("a file that has become unreadable: got %v, want an error because its settings would be lost", err)
	}
	if got := WithoutEnvFile(environ, filepath.Join(t.TempDir(), "none")); !slices.Equal(got, environ) {
		t.Errorf("without a file: got %q", got)
	}
}

func TestEnvFileWarnsAboutShellSyntax(t *testing.T) {
	for line, want := range map[string]string{
		"export HAWSER_NODE_ID=a":         `remove the word "export"`,
		"HAWSER_HOOKS_TOKEN=hush # prod":  "part of the value of HAWSER_HOOKS_TOKEN",
		`HAWSER_HOOKS_TOKEN="hush" # new`: "part of the value of HAWSER_HOOKS_TOKEN",
		`HAWSER_HOOKS_TOKEN="hush # yes"`: "",
		"HAWSER_HOOKS_TOKEN=hush#yes":     "",
		"export PATH=/bin # not ours":     "",
	} {
		var got string
		_, _ = Load(Sources{Base: good(), EnvFile: EnvFile(installation(t, "", line+"\n")), Warn: func(text string) { got += text }})
		if !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "hush") {
			t.Errorf("%s: got warning %q, want %q without the value", line, got, want)
		}
	}
}

func TestPublicKeyAsSecretIsReported(t *testing.T) {
	c := good()
	c.Auth.HMACSecret = "-----BEGIN PUBLIC KEY-----\\nMCowBQYDK2VwAyEA\\n-----END PUBLIC KEY-----"
	c.Centrifugo.TokenSecret = c.Auth.HMACSecret
	if got := strings.Join(c.Warnings(), "\n"); strings.Count(got, "can forge tokens") != 2 {
		t.Errorf("got %q, want a warning for each secret", got)
	}
}
