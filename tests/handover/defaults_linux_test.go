//go:build slow

package handover

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// withoutRules has only the required settings.
const withoutRules = `auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "resume-` + harness.Secret + `"}` + "\n"

// connectAnn connects with a token that grants only the channel user:ann.
func connectAnn(t *testing.T, p *harness.Process) *harness.RawClient {
	t.Helper()
	token := harness.MintToken(t, "--user=ann", "--sub=user:ann")
	return harness.First(harness.ConnectRaw(t, p, fmt.Sprintf(`"token":%q`, token)))
}

const backendKey = "the-key-of-the-backend"

func callAPI(t *testing.T, address, method, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(testkit.Context(t), http.MethodPost, "http://"+address+"/v1/"+method,
		strings.NewReader(body))
	must(t, err)
	request.Header = http.Header{"Authorization": {"Bearer " + backendKey}, "Content-Type": {"application/json"}}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	if response.Body.Close(); response.StatusCode != http.StatusOK {
		t.Fatalf("%s on %s: got %s", method, address, response.Status)
	}
}

func wantNext(t *testing.T, c *harness.RawClient, texts ...string) {
	t.Helper()
	got := c.Next().Text
	if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got, text) }) {
		t.Fatalf("got %s, want a message with %q", got, texts)
	}
}

// wantClosed checks that a client cannot subscribe to another user's channel, and learns what to change.
func wantClosed(t *testing.T, c *harness.RawClient) {
	t.Helper()
	c.Send(`{"id":7,"subscribe":{"channel":"user:bob"}}`)
	wantNext(t, c, `"code":403`, "channels setting")
}

// TestDefaultRuleDuringUpgrade upgrades a cluster without channel rules one node at a time. Every node
// must keep serving while the releases have different defaults.
func TestDefaultRuleDuringUpgrade(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	for _, source := range []string{"files", "stored settings"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			config := withoutRules + fmt.Sprintf("applications: {keys: ['test:demo:publish:%x']}\n", sha256.Sum256([]byte(backendKey)))
			programs, apis := map[string]*node{}, map[string]string{}
			c := harness.StartCluster(t, harness.ClusterSetup{
				Nodes:  3,
				Config: config,
				Errors: []string{"nats server", "nats error"},
				Args:   append(slowPings(), "--edge.ebpf=off", harness.NoRelays, "--cluster.placement=accept"),
				Own: func(n *harness.Node) []string {
					apis[n.ID] = freeAddress(t)
					return []string{"--applications.listen=" + apis[n.ID]}
				},
				Binary: func(n *harness.Node) string {
					programs[n.ID] = &node{t: t, program: filepath.Join(t.TempDir(), "hawser")}
					programs[n.ID].install(old)
					return programs[n.ID].program
				},
			})
			admin := "--admin=http://" + c.Nodes[0].Process.Admin
			if source != "files" {
				harness.MustRun(t, "config", "apply", writeConfig(t, config), admin)
			}
			var clients []*harness.RawClient
			for _, n := range c.Nodes {
				ann := connectAnn(t, n.Process)
				ann.Subscribe("user:ann")
				ann.Subscribe("user:bob")
				clients = append(clients, ann)
			}
			for i, n := range c.Nodes {
				testkit.Within(t, harness.DrainTime, "the cluster is healthy enough for an upgrade", func() bool {
					_, _, code := harness.Run(t, nil, "cluster", "restart", "--upgrade", "--dry-run", n.ID, admin)
					return code == 0
				})
				if output, _, _ := harness.Run(t, nil, "doctor", admin); strings.Contains(output, "different-settings") {
					t.Errorf("hawser doctor reports different settings:\n%s", output)
				}
				programs[n.ID].install(harness.HawserBinary(t))
				harness.MustRun(t, "node", "upgrade", n.ID, admin)
				wantNext(t, clients[i], `"unsubscribed"`, "user:bob")
				wantClosed(t, clients[i])
				for _, from := range c.Nodes {
					callAPI(t, apis[from.ID], "publish", fmt.Sprintf(`{"channel":"user:ann","data":%q}`, from.ID))
					for _, ann := range clients {
						wantNext(t, ann, `"publication"`, from.ID)
					}
				}
			}
			shown, _, _ := harness.Run(t, nil, "config", "show", "--secrets", admin)
			harness.MustRun(t, "config", "apply", writeConfig(t, shown), admin)
			wantClosed(t, clients[0])
			harness.MustRun(t, "config", "apply", writeConfig(t, config+"channels: [{pattern: '>', subscribe: allow}]"), admin)
			clients[0].Subscribe("user:bob")
		})
	}
}

// TestDefaultRuleCloses gives a node with only anonymous clients a way to authenticate users.
func TestDefaultRuleCloses(t *testing.T) {
	t.Parallel()
	const (
		anonymous  = "auth: {allow_anonymous: true}"
		withSecret = "auth: {allow_anonymous: true, hmac_secret: " + harness.Secret + "}"
	)
	for way, change := range map[string]func(n *node){
		"reload": func(n *node) {
			n.Configure(withSecret)
			n.Signal(syscall.SIGHUP)
		},
		"upgrade": func(n *node) {
			n.Configure(withSecret)
			n.upgrade(1, 0)
		},
		"stored settings": func(n *node) {
			n.wantCommand(true, "", "config", "apply", writeConfig(n.t, anonymous))
			n.wantCommand(true, "", "config", "apply", writeConfig(n.t, withSecret))
		},
		"a tenant's app": func(n *node) {
			n.wantCommand(true, "", "tenant", "add", "demo", "--pusher", "--no-keys")
		},
	} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, false, harness.Setup{Config: anonymous, Args: slowPings()})
			c, _ := harness.ConnectRaw(t, n.Process, "")
			c.Subscribe("user:bob")
			change(n)
			wantNext(t, c, `"unsubscribed"`, "user:bob")
			wantClosed(t, c)
			testkit.Eventually(t, "the log names the setting", func() bool {
				return strings.Contains(n.Log.String(), "channels setting")
			})
		})
	}
}

// TestHookClaimsArePrivate checks a connection that the previous release has accepted, a new one, and
// the claims from the API.
func TestHookClaimsArePrivate(t *testing.T) {
	t.Parallel()
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"claims":{"email":"ann@example.org"}}`)
	}))
	t.Cleanup(hook.Close)
	api := freeAddress(t)
	n, _ := startPrevious(t, withoutRules+fmt.Sprintf(`
hooks: {url: %q, connect: true}
applications: {listen: %q, keys: ["test:demo:users:%x"]}
channels: [{pattern: room, subscribe: allow, presence: true}]
`, hook.URL, api, sha256.Sum256([]byte(backendKey))))
	// members waits until a new client sees the given number of members, with or without an address.
	members := func(want int, hasAddress bool) {
		t.Helper()
		reader := connectAnn(t, n.Process)
		defer reader.Goodbye()
		testkit.Eventually(t, fmt.Sprint("the address is visible: ", hasAddress), func() bool {
			reader.Send(`{"id":3,"presence":{"channel":"room"}}`)
			list := reader.Next().Text
			return strings.Count(list, `"session"`) == want && strings.Contains(list, "@example.org") == hasAddress
		})
	}
	connectAnn(t, n.Process).Subscribe("room")
	members(1, true)
	n.install(harness.HawserBinary(t))
	if report, stderr, code := n.tryUpgrade(); code != 0 || report.Carried == 0 {
		t.Fatalf("upgrade: exit code %d, %+v, %s", code, report, stderr)
	}
	members(1, false)
	callAPI(t, api, "refresh", `{"user":"ann","claims":{"email":"new@example.org"}}`)
	connectAnn(t, n.Process).Subscribe("room")
	members(2, false)
	if !strings.Contains(n.Log.String(), "auth.public_claims") {
		t.Error("the log does not name the setting")
	}
}
