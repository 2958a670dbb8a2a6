//go:build slow

package regions

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/regions/regionstest"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	backendKey, leakedKey, leakedTenantKey = "key-of-the-backend", "leaked-key", "leaked-key-of-acme"
	leakedSecret                           = "leaked-signing-secret-0123456789abcdef"
	leakedTenantSecret                     = "leaked-secret-of-acme-0123456789abcdef"
	keptTenantSecret                       = "the-secret-of-kept-0123456789abcdef"

	// With laterRules, the streams of "chat" and "doc" are retired, and those of "news" and "board" stay in use.
	earlierRules = `{pattern: "chat.*", class: history}, {pattern: "doc.*", class: state}`
	laterRules   = `{pattern: "chat.>", class: history}, {pattern: "doc.>", class: state},
  {pattern: "news.ann", class: history, history_messages: 7}, {pattern: "news.bob"}, {pattern: "board.ann", class: state, state_age: 1h}`
)

func removalConfig(rules string, hasLeaked bool) string {
	entry := func(name, key string) string {
		return appapi.Key{
			Name:   name,
			Tenant: appapi.AnyTenant,
			Scopes: appapi.Scopes,
			Hash:   sha256.Sum256([]byte(key)),
		}.String()
	}
	secret, keys := harness.Secret, entry("backend", backendKey)
	if hasLeaked {
		secret, keys = leakedSecret, keys+`", "`+entry("leaked", leakedKey)
	}
	text := fmt.Sprintf(`
auth: {hmac_secret: %q, resume_secret: "resume-%s"}
edge: {ping_interval: 4m, pong_timeout: 2m}
applications: {keys: ["%s"]}
channels: [%s,
  {pattern: "news.>", class: history, history_messages: 5}, {pattern: "board.>", class: state},
  {pattern: "both.>", class: history, home: east}, {pattern: ">"}]
`, secret, harness.Secret, keys, rules)
	return strings.ReplaceAll(text, "{pattern:", "{subscribe: allow, pattern:")
}

// A removal is something that can be purged or revoked.
type removal struct {
	name      string
	create    func()
	remove    func()
	isPresent func(*harness.Node) bool
	// returns has the ways that bring it back, each with the words of the manual that say so.
	returns map[string]string
}

type removalStory struct {
	*pair
	t *testing.T
}

func (s removalStory) write(text string) string {
	path := filepath.Join(s.t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// post calls the application API until it gives a definite response.
func (s removalStory) post(n *harness.Node, key, method, body string) (status int, text string) {
	s.t.Helper()
	url := fmt.Sprintf("http://%s/v1/%s", n.Log.Find("application API listening")["app"], method)
	testkit.Within(s.t, harness.DrainTime, method+" "+body+" has a result", func() bool {
		request, _ := http.NewRequestWithContext(s.t.Context(), http.MethodPost, url, strings.NewReader(body))
		request.Header.Set("Authorization", "Bearer "+key)
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		data, err := io.ReadAll(response.Body)
		status, text = response.StatusCode, string(data)
		return err == nil && status < http.StatusInternalServerError
	})
	return status, text
}

func (s removalStory) mustPost(want int, method, body string) string {
	s.t.Helper()
	status, text := s.post(s.East.Nodes[0], backendKey, method, body)
	if status != want {
		s.t.Fatalf("%s %s: got status %d and %s, want %d", method, body, status, text, want)
	}
	return text
}

// login connects a user, and returns nil if the node rejects the token.
func (s removalStory) login(n *harness.Node, secret, tenant, user string) *harness.PlainClient {
	s.t.Helper()
	token, err := auth.Mint(auth.MintOptions{Secret: secret, Tenant: tenant, User: user, TTL: time.Hour})
	if err != nil {
		s.t.Fatal(err)
	}
	c, err := harness.DialPlain(n.Edge, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Conn.Close() })
	if c.FinishHandshake(strings.Replace(wsclient.Handshake(n.Edge, ""), "/ws/demo", "/ws/"+tenant, 1)) != nil {
		return nil
	}
	if reply, _ := c.Call(`"connect":{"token":%q}`, token); reply.Connected == nil {
		return nil
	}
	return c
}

func (s removalStory) acceptsToken(secret, tenant, user string) func(*harness.Node) bool {
	return func(n *harness.Node) bool { return s.login(n, secret, tenant, user) != nil }
}

func (s removalStory) acceptsKey(key, tenant string) func(*harness.Node) bool {
	return func(n *harness.Node) bool {
		status, _ := s.post(n, key, "publish", fmt.Sprintf(`{"tenant":%q,"channel":"probe","data":1}`, tenant))
		return status == http.StatusOK
	}
}

// purged returns the removal of a channel's data. The name of the channel determines its class.
func (s removalStory) purged(tenant, channel string) removal {
	target := fmt.Sprintf(`{"tenant":%q,"channel":%q`, tenant, channel)
	write, read, content := "publish", "history", `,"data":"PRIVATE"}`
	if strings.HasPrefix(channel, "doc.") || strings.HasPrefix(channel, "board.") {
		write, read, content = "update", "state", `,"ops":[{"op":"set","key":"address","data":"PRIVATE"}]}`
	}
	return removal{
		name:   tenant + "/" + channel,
		create: func() { s.mustPost(http.StatusOK, write, target+content) },
		remove: func() {
			if strings.HasPrefix(channel, "chat.") {
				s.deleteNamedStreams(s.mustPost(http.StatusConflict, "purge", target+"}"))
			}
			s.mustPost(http.StatusOK, "purge", target+"}")
		},
		isPresent: func(n *harness.Node) bool {
			_, text := s.post(n, backendKey, read, target+"}")
			return strings.Contains(text, "PRIVATE")
		},
		returns: map[string]string{"restore": "A restore brings back the history and the state in the backup"},
	}
}

// deleteNamedStreams deletes the retired streams that an error message names.
func (s removalStory) deleteNamedStreams(message string) {
	words := strings.FieldsFunc(message, func(r rune) bool { return r == ' ' || r == ',' })
	for _, name := range slices.DeleteFunc(words, func(word string) bool { return !strings.HasPrefix(word, "HW_") }) {
		if listed := s.East.run(0, "channel", "retired", "ls"); !strings.Contains(listed, name) {
			s.t.Errorf("%s is missing from:\n%s", name, listed)
		}
		s.East.run(0, "channel", "retired", "delete", name, "--yes")
	}
}

func (s removalStory) removals(acme string) []removal {
	perRegion := map[string]string{"linked region": "Each region has its own keys"}
	return []removal{
		s.purged("acme", "chat.ann"),
		s.purged("acme", "doc.ann"),
		s.purged("acme", "news.ann"),
		s.purged("acme", "board.ann"),
		s.purged("demo", "chat.ann"),
		s.purged("demo", "doc.ann"),
		s.purged("demo", "news.ann"),
		s.purged("demo", "board.ann"),
		s.purged("demo", "news.bob"),
		s.purged("demo", "both.ann"),
		{
			name: "the node-wide signing secret",
			remove: func() {
				open := s.login(s.East.Nodes[0], leakedSecret, "demo", "ann")
				unaffected := s.login(s.East.Nodes[0], keptTenantSecret, "kept", "ann")
				s.East.run(0, "config", "apply", s.write(removalConfig(laterRules, false)), "--revoke")
				if reply, _ := open.Call(`"subscribe":{"channel":"probe"}`); reply.Subscribed != nil {
					s.t.Error("a connection that logged in with the revoked secret is still open")
				}
				if reply, err := unaffected.Call(`"subscribe":{"channel":"probe"}`); reply.Subscribed == nil {
					s.t.Errorf("the connection of a tenant with its own keys was affected: %v", err)
				}
			},
			isPresent: s.acceptsToken(leakedSecret, "demo", "ann"),
			returns:   perRegion,
		},
		// Revoked with the secret.
		{name: "a node-wide API key", isPresent: s.acceptsKey(leakedKey, "demo"), returns: perRegion},
		{
			name:      "a tenant's signing secret",
			create:    func() { s.West.run(0, "tenant", "add", "acme", "--file", acme) },
			remove:    func() { s.East.run(0, "tenant", "rotate-secret", "acme", "--revoke") },
			isPresent: s.acceptsToken(leakedTenantSecret, "acme", "ann"),
			returns:   perRegion,
		},
		{
			name:      "a tenant's API key",
			remove:    func() { s.East.run(0, "tenant", "key", "revoke", "acme", "leaked") },
			isPresent: s.acceptsKey(leakedTenantKey, "acme"),
			returns:   perRegion,
		},
		{
			name:      "a user's access",
			create:    func() { s.West.run(0, "tenant", "add", "kept", "--set", "auth.hmac_secret="+keptTenantSecret) },
			remove:    func() { s.mustPost(http.StatusOK, "block", `{"tenant":"kept","user":"eve","for_ms":3600000}`) },
			isPresent: s.acceptsToken(keptTenantSecret, "kept", "eve"),
		},
		{
			name: "the secret of a tenant that was then removed",
			create: func() {
				s.East.run(0, "tenant", "add", "left", "--set", "auth.hmac_secret=leaked-"+keptTenantSecret)
			},
			remove: func() {
				s.East.run(0, "tenant", "rotate-secret", "left", "--revoke")
				s.East.run(0, "tenant", "remove", "left", "--yes")
			},
			isPresent: s.acceptsToken("leaked-"+keptTenantSecret, "left", "ann"),
		},
		{
			name: "a tenant",
			create: func() {
				for _, r := range []*region{s.East, s.West} {
					r.run(0, "tenant", "add", "gone", "--set", "auth.hmac_secret=gone-"+keptTenantSecret)
				}
			},
			remove:    func() { s.East.run(0, "tenant", "remove", "gone", "--yes") },
			isPresent: s.acceptsToken("gone-"+keptTenantSecret, "gone", "ann"),
			returns: map[string]string{
				"restore":       "A restore or an import brings back a removed tenant",
				"linked region": "A linked region keeps the tenant",
			},
		},
	}
}

// TestRemovalIsFinal removes everything that can be purged or revoked, and then tries each way back.
// Each thing must stay removed, unless the manual names that case.
func TestRemovalIsFinal(t *testing.T) {
	t.Parallel()
	regions := setup{
		Config: removalConfig(earlierRules, true),
		// The test makes many changes while a voter is down. With the default timeout, a busy
		// machine can keep the other two from holding a leader.
		Args:   []string{"--applications.listen=127.0.0.1:0", "--cluster.leader_timeout=3s"},
		Errors: append([]string{"nats error", "configuration not reloaded"}, harness.EvictionErrors...),
	}
	s := removalStory{&pair{WAN: regionstest.NewWAN(t, 0)}, t}
	s.West = startRegion(t, "west", nil, regions)
	regions.Nodes = 3
	s.East = startRegion(t, "east", s.WAN, regions)
	// If a busy machine delayed the heartbeats of two nodes shortly before the crash of the third,
	// the ring would freeze. A crash is still noticed at once, because the node's port is closed.
	if _, err := s.East.Admin().SetHealthPolicy(testkit.Context(t), api.HealthPolicy{SuspectAfter: 20}); err != nil {
		t.Fatal(err)
	}
	s.West.run(0, s.East.invite()...)
	s.awaitUp()

	sum := sha256.Sum256([]byte(leakedTenantKey))
	acme := s.write(fmt.Sprintf("{auth: {hmac_secret: %s}, api_keys: [{name: leaked, hash: %q}]}",
		leakedTenantSecret, hex.EncodeToString(sum[:])))
	// This publication stays in the shared stream when the tenant is registered.
	s.mustPost(http.StatusOK, "publish", `{"tenant":"acme","channel":"news.ann","data":"PRIVATE"}`)
	s.East.run(0, "tenant", "add", "acme", "--file", acme)
	s.East.run(0, "tenant", "add", "kept", "--set", "auth.hmac_secret="+keptTenantSecret)
	all, first, away := s.removals(acme), s.East.Nodes[0], s.East.Nodes[2]
	for _, r := range all {
		if r.create != nil {
			r.create()
		}
		if !r.isPresent(first) {
			t.Fatalf("%s is missing before its removal", r.name)
		}
	}
	backup, passphrase := filepath.Join(t.TempDir(), "backup"), "--passphrase-file="+s.write("a passphrase")
	s.East.run(0, "backup", backup, passphrase)
	export, err := s.East.Admin().ExportTenant(testkit.Context(t), "acme")
	if err != nil {
		t.Fatal(err)
	}
	s.East.run(0, "config", "apply", s.write(removalConfig(laterRules, true)))
	testkit.Within(t, harness.DrainTime,
		"doctor reports the retired streams, and the cluster tolerates a failure", func() bool {
			report, _, _ := harness.Run(t, nil, "doctor", "--admin=http://"+first.Admin)
			status := strings.Join(strings.Fields(s.East.run(0, "cluster", "status")), " ")
			return strings.Contains(report, "retired streams") && strings.Contains(status, "failure tolerance 1 node")
		})
	s.East.Crash(away)
	s.East.AwaitDown(away)
	for _, r := range all {
		if r.remove != nil {
			r.remove()
		}
	}

	wantRefusal := func(args ...string) {
		t.Helper()
		out, problem, code := harness.Run(t, nil, append(args, "--admin=http://"+first.Admin)...)
		if code == 0 || !strings.Contains(problem, "was revoked") {
			t.Errorf("hawser %v: got exit code %d, want a refusal:\n%s%s", args, code, out, problem)
		}
	}
	configure := func(text string) {
		for _, n := range s.East.Nodes {
			n.Configure(text)
		}
	}
	manual := harness.MustRead(t, harness.FromRoot("deploy/manual/reference/security.md"))
	for _, way := range []struct {
		name string
		try  func() *harness.Node // returns the node to ask
	}{
		{"a node that was away", func() *harness.Node {
			s.East.Start(away)
			return away
		}},
		{"rollback", func() *harness.Node {
			wantRefusal("config", "rollback")
			wantRefusal("config", "rollback", "1")
			s.East.run(0, "config", "apply", s.write(removalConfig(earlierRules, false)))
			s.East.run(0, "config", "apply", s.write(removalConfig(laterRules, false)))
			s.East.run(0, "config", "rollback")
			return first
		}},
		{"an old file", func() *harness.Node {
			renamed := strings.Replace(removalConfig(earlierRules, true), "leaked:", "renamed:", 1)
			wantRefusal("config", "apply", s.write(strings.Replace(renamed, leakedSecret, harness.Secret, 1)))
			wantRefusal("config", "apply",
				s.write(strings.Replace(removalConfig(earlierRules, false), "auth: {",
					"auth: {hmac_previous: "+leakedSecret+", ", 1)))
			wantRefusal("config", "apply",
				s.write(strings.Replace(removalConfig(earlierRules, false), harness.Secret, leakedTenantSecret, 1)))
			wantRefusal("tenant", "set", "acme", "--file", acme)
			wantRefusal("tenant", "add", "other", "--file", acme)
			wantRefusal("tenant", "add", "other", "--set", "auth.hmac_secret="+leakedSecret)
			wantRefusal("tenant", "add", "left", "--set", "auth.hmac_secret=leaked-"+keptTenantSecret)
			if _, err := s.East.Admin().ImportTenants(testkit.Context(t), export); err != nil {
				t.Fatal(err)
			}
			return first
		}},
		{"a later revocation", func() *harness.Node {
			current := removalConfig(earlierRules, false)
			withSpare := strings.Replace(current, "auth: {", "auth: {hmac_previous: spare-"+leakedSecret+", ", 1)
			s.East.run(0, "config", "apply", s.write(withSpare))
			s.East.run(0, "config", "apply", s.write(current), "--revoke")
			s.East.run(0, "tenant", "rotate-secret", "acme", "--revoke")
			wantRefusal("config", "apply", s.write(withSpare))
			wantRefusal("config", "apply", s.write(removalConfig(earlierRules, true)))
			wantRefusal("tenant", "set", "acme", "--set", "auth.hmac_secret="+leakedTenantSecret)
			wantRefusal("tenant", "set", "acme", "--file", acme)
			return first
		}},
		{"linked region", func() *harness.Node { return s.West.Nodes[0] }},
		{"restart", func() *harness.Node {
			s.East.Crash(s.East.Nodes...)
			s.East.Start(s.East.Nodes...)
			s.East.AwaitRing()
			return first
		}},
		{"return to files", func() *harness.Node {
			wantRefusal("config", "use-files")
			configure(removalConfig(earlierRules, false))
			s.East.run(0, "config", "use-files")
			configure(removalConfig(earlierRules, true))
			first.Signal(syscall.SIGHUP)
			testkit.Eventually(t, "the node refuses its old file", func() bool {
				return strings.Contains(fmt.Sprint(first.Log.Find("configuration not reloaded")), "was revoked")
			})
			configure(removalConfig(earlierRules, false))
			return first
		}},
		{"restore", func() *harness.Node {
			wantRefusal("restore", backup, passphrase, "--settings=restore", "--yes")
			s.East.run(0, "restore", backup, passphrase, "--settings=keep", "--yes")
			return first
		}},
	} {
		n := way.try()
		testkit.Within(t, harness.DrainTime, n.ID+" serves clients", func() bool {
			return s.acceptsToken(keptTenantSecret, "kept", "ann")(n)
		})
		for _, r := range all {
			words, returns := r.returns[way.name]
			if r.isPresent(n) != returns || !strings.Contains(manual, words) {
				t.Errorf("%s after %q: want present %v, and the manual must contain %q",
					r.name, way.name, returns, words)
			}
		}
	}
}
