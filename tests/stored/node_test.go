//go:build slow

package stored

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// The releases that have added stored formats, as indexes into harness.Releases.
const (
	sinceWebhooks    = 1 // also ticket keys
	sinceTenants     = 2 // also state channels, regions and backups
	sinceSettings    = 3
	sinceRevocations = 4
	sincePowerLoss   = 5
	sinceCounts      = 6 // also the generated resume secret
)

// withToleratedSettings is the only release that writes the file tolerated-settings.
const withToleratedSettings = 6

// The contents of an archive.
const (
	dataDir    = "data"
	plainDir   = "plain" // the data directory of a second node, which has no auth.resume_secret
	backupFile = "backup"
	recordFile = "record.json"
	markerCopy = "marker" // a copy of markerFile, which a node removes when it stops
)

// Paths in a data directory.
const (
	markerFile = "nats-standalone/hawser.unsynced" // the power-loss marker
	countsFile = "nats-standalone/hawser.counts"
)

// record holds the values that a release chose while it wrote a data directory.
type record struct {
	Written     time.Time
	ClusterID   string
	Session     string // has published to the channel "room"
	ResumeToken string
	Positions   map[string]client.Position // by tenant: the position after the first publication in "room"
	TicketKeys  []string
	TenantKey   string // API key of the tenant acme
	TenantSigns string // its signing secret
	PlainToken  string // a resume token of the node in plainDir
}

// revokedSecret is a signing secret that the releases since sinceRevocations have revoked.
const revokedSecret = "a-signing-secret-that-has-been-revoked"

// node is a standalone node with the features of one release.
type node struct {
	*harness.Process
	t       *testing.T
	release int
	binary  string // empty for the current version
	dir     string // holds the contents of an archive
	events  *harness.Log
	webhook string // URL of the receiver that writes to events
}

func newNode(t *testing.T, release int, binary, dir string) *node {
	n := &node{t: t, release: release, binary: binary, dir: dir, events: new(harness.Log)}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the node repeats an incomplete request
		_, _ = n.events.Write(append(body, '\n'))
	}))
	t.Cleanup(receiver.Close)
	n.webhook = receiver.URL
	return n
}

// sharedConfig returns the settings that a cluster can store. The rules are placed before the default rule.
func (n *node) sharedConfig(hasWebhook bool, rules ...string) string {
	const open = "subscribe: allow, publish: allow, publish_to: channel"
	text := fmt.Sprintf("auth: {allow_anonymous: true, resume_secret: %s}\nchannels:\n", harness.Secret)
	if n.release >= sinceTenants {
		text += "  - {pattern: board, subscribe: allow, class: state, state_age: 87600h}\n"
	}
	for _, pattern := range append(rules, ">") {
		text += fmt.Sprintf("  - {pattern: %q, class: history, %s}\n", pattern, open)
	}
	if hasWebhook && n.release >= sinceWebhooks {
		text += fmt.Sprintf("webhooks: [{name: app, url: %q, secrets: [whsec_%s]}]\n",
			n.webhook, strings.Repeat("A", 32))
	}
	return text
}

func (n *node) start(args ...string) {
	n.t.Helper()
	args = append(args, "--node.id=n1")
	if n.release >= sinceTenants {
		host := harness.Loopback()
		args = append(args, "--applications.listen="+host+":0", "--region.name=east",
			"--region.secret="+harness.Secret+"east",
			"--region.listen="+harness.FreeAddresses(n.t, 1)[0])
	}
	n.Process = harness.Start(n.t, harness.Setup{
		Binary:  n.binary,
		Config:  n.sharedConfig(true),
		DataDir: filepath.Join(n.dir, dataDir),
		Args:    args,
	})
}

// startPlain starts the node in plainDir.
func (n *node) startPlain(extraConfig string) *harness.Process {
	n.t.Helper()
	return harness.Start(n.t, harness.Setup{
		Binary:  n.binary,
		Config:  "auth: {allow_anonymous: true}\n" + extraConfig,
		DataDir: filepath.Join(n.dir, plainDir),
		Args:    []string{"--node.id=plain"},
	})
}

func (n *node) admin() *adminclient.Client { return adminOf(n.t, n.Process) }

func adminOf(t *testing.T, p *harness.Process) *adminclient.Client {
	return harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + p.Admin}, HTTP: harness.Web, Attempts: 20})
}

// run runs a command of the node's own version against the node.
func (n *node) run(args ...string) string {
	n.t.Helper()
	binary := n.binary
	if binary == "" {
		binary = harness.HawserBinary(n.t)
	}
	stdout, stderr, code := harness.RunBinary(n.t, binary, []string{"HAWSER_ADMIN=http://" + n.Admin}, args...)
	if code != 0 {
		n.t.Fatalf("hawser %s: exit code %d: %s%s", strings.Join(args, " "), code, stdout, stderr)
	}
	return stdout
}

// apply stores shared settings in the cluster.
func (n *node) apply(config string, flags ...string) {
	n.t.Helper()
	n.run(append([]string{"config", "apply", n.writeSettings(config)}, flags...)...)
}

// writeSettings returns the path of a file with the given contents.
func (n *node) writeSettings(config string) string {
	file := filepath.Join(n.t.TempDir(), "settings.yml")
	must(n.t, os.WriteFile(file, []byte(config), 0o600))
	return file
}

// withRevokedSecret adds revokedSecret to the result of sharedConfig.
func withRevokedSecret(config string) string {
	return strings.Replace(config, "auth: {", "auth: {hmac_secret: "+revokedSecret+", ", 1)
}

// call calls the application API, and repeats the call while the node is unavailable.
func (n *node) call(key, method, body string) string {
	n.t.Helper()
	url := fmt.Sprintf("http://%s/v1/%s", n.Log.Find("application API listening")["app"], method)
	var status int
	var text []byte
	testkit.Eventually(n.t, "the API is available", func() bool {
		request, err := http.NewRequestWithContext(n.t.Context(), http.MethodPost, url, strings.NewReader(body))
		must(n.t, err)
		request.Header.Set("Authorization", "Bearer "+key)
		response, err := harness.Web.Do(request)
		must(n.t, err)
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
		must(n.t, err)
		status = response.StatusCode
		return status != http.StatusServiceUnavailable
	})
	if status != http.StatusOK {
		n.t.Fatalf("%s: got status %d: %s", method, status, text)
	}
	return string(text)
}

// dial connects a client of the tenant demo, which is not registered, or of the tenant acme.
func (n *node) dial(tenant string, r record) *client.Client {
	n.t.Helper()
	cfg := client.Config{URL: "ws://" + n.Edge + "/ws/" + tenant}
	if tenant == "acme" {
		cfg.Token = harness.TokenFunc(harness.MintTokenWith(n.t, r.TenantSigns, "--tenant=acme", "--user=ann"))
	}
	return harness.DialSDK(n.t, n.Process, cfg)
}

// awaitEvent waits until the webhook has reported a session.
func (n *node) awaitEvent(session string) {
	n.t.Helper()
	testkit.Eventually(n.t, "the webhook reports session "+session, func() bool {
		return strings.Contains(n.events.String(), session)
	})
}
