//go:build slow

package releases

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hawser/edge/backend/webhook"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// The archive is a set of channels at their retention limit. Their data has 50 MiB.
const (
	archiveChannels  = 100
	retained         = 256 // the default of history_messages
	publicationBytes = 2048
)

// shop is an application, and what it has stored in its cluster. A copy describes the data at that time.
type shop struct {
	t        *testing.T
	cluster  *formedCluster
	db       harness.Postgres
	events   *harness.WebhookReceiver
	settings string // the rest of the shared settings, after the API keys and the first channel rules
	key      apiKey // valid for all tenants
	secret   string // signs the tokens of the tenant demo

	archived int    // number of the last publication in each channel of the archive
	epoch    string // of the archive's history
	records  []record
	refused  []refusal
}

// record is the data of one call to addRecords. Its name is also that of a tenant and of a channel rule.
type record struct {
	name, tenantKey, tenantToken string
	revokedKeys                  []string
	revokedSettings              string // a file with a revoked key
}

// refusal is a token that no node may accept.
type refusal struct{ why, tenant, token string }

// isRefusal matches the response to a login with a token that is invalid, revoked or blocked.
var isRefusal = regexp.MustCompile(`"code":4?40[13]|^close 440[13]`)

type apiKey struct{ key, entry string }

// newShop prepares the database with the schema of the given binary, and a receiver for webhooks.
func newShop(t *testing.T, binary string) *shop {
	s := &shop{t: t, db: harness.StartPostgres(t), events: harness.NewWebhookReceiver()}
	schema, _, _ := harness.RunBinary(t, binary, nil, "outbox", "schema")
	s.db.Run(t, "DROP SCHEMA hawser CASCADE;"+schema)
	return s
}

// moveInto stores the application's settings in a new cluster.
func (s *shop) moveInto(c *formedCluster) {
	receiver := httptest.NewServer(s.events)
	s.t.Cleanup(receiver.Close)
	hooks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, "{}") // the node reports a missing response
	}))
	s.t.Cleanup(hooks.Close)
	s.cluster, s.secret = c, c.secret("hmac.secret")
	s.key = s.newKey("backend")
	s.settings = fmt.Sprintf(`
  - {pattern: "fire.>", subscribe: allow}
  - {pattern: "state:*", subscribe: token, publish: token, class: state, state_age: forever}
  - {pattern: ">", subscribe: allow, publish: token, publish_to: channel, class: history}
auth: {hmac_secret: %[1]q}
edge: {origins: [loopback]}
paths: [{path: feeds, raw: text, hooks: %[2]q}]
pusher: {apps: [{id: demo, key: shop, secret: %[3]s}]}
centrifugo: {tenant: demo, token_secret: %[3]s-too}
outbox: {url: %[4]q, tenants: [demo]}
webhooks: [{name: app, url: %[5]q, secrets: [%[6]s], batch: 20, channels: ["feed.*"]}]
`, s.secret, hooks.URL, harness.Secret, s.db.URL(), receiver.URL, webhook.NewSecret())
	c.run("config", "apply", s.writeSettings())
	testkit.Eventually(s.t, "the webhook begins", func() bool {
		return slices.ContainsFunc(c.nodes, func(n *formedNode) bool { return n.log.Find(harness.WebhookBegins) != nil })
	})
}

func (s *shop) newKey(name string) apiKey {
	// Output: key K applications.keys ENTRY.
	words := strings.Fields(s.cluster.run("token", "app", name, "--tenant=*", "--scope=publish,read,users"))
	return apiKey{words[1], words[3]}
}

// writeSettings returns a file with the shared settings, which have a channel rule for each record.
func (s *shop) writeSettings(extra ...apiKey) string {
	text := fmt.Sprintf("applications:\n  keys:\n  - %q\n", s.key.entry)
	for _, k := range extra {
		text += fmt.Sprintf("  - %q\n", k.entry)
	}
	text += "channels:"
	for _, r := range s.records {
		text += fmt.Sprintf("\n  - {pattern: fire.%s, subscribe: refuse}", r.name)
	}
	return writeFile(s.t, text+s.settings)
}

// token signs a token that allows all channels.
func (s *shop) token(secret, tenant, user string) string {
	return strings.TrimSpace(s.cluster.runWith([]string{"HAWSER_AUTH_HMAC_SECRET=" + secret},
		"token", "gen", "--tenant="+tenant, "--user="+user, "--sub=>", "--pub=>"))
}

// post calls the application API once. The status is 0 if there is no response.
func (s *shop) post(n *formedNode, key, method, body string) (status int, text string) {
	request, _ := http.NewRequestWithContext(s.t.Context(), http.MethodPost, // the URL is valid
		"http://"+n.host+":8060/v1/"+method, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+key)
	response, err := harness.Web.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(data)
}

// call repeats a call while it fails temporarily, as a backend would.
func (s *shop) call(n *formedNode, key, method, format string, args ...any) (text string) {
	s.t.Helper()
	var status int
	testkit.PollFor(harness.DrainTime, func() bool {
		status, text = s.post(n, key, method, fmt.Sprintf(format, args...))
		return status != 0 && status < http.StatusServiceUnavailable && !strings.Contains(text, `"temporary":true`)
	})
	if status != http.StatusOK || strings.Contains(text, `"error"`) {
		s.t.Fatalf("%s on %s: status %d: %.500s", method, n.id, status, text)
	}
	return text
}

// login connects a client of the JSON protocol with the given fields, and returns the response.
func (s *shop) login(n *formedNode, tenant, format string, args ...any) (*wsclient.Socket, string) {
	s.t.Helper()
	socket := harness.DialSocket(s.t, "wss://"+n.edge()+"/ws/"+tenant,
		wsclient.Config{TLS: s.cluster.tls, Subprotocols: []string{"hawser.v1.json"}, Split: wsclient.SplitArray})
	return socket, socket.Ask(`{"id":1,"connect":{`+format+`}}`, args...)
}

func (s *shop) tryLogin(n *formedNode, tenant, token string) string {
	s.t.Helper()
	socket, response := s.login(n, tenant, `"token":%q`, token)
	socket.Close()
	return response
}

// node spreads calls over the nodes.
func (s *shop) node(i int) *formedNode { return s.cluster.nodes[i%len(s.cluster.nodes)] }

func archiveData(channel, n int) string {
	return fmt.Sprintf("%-*s", publicationBytes, fmt.Sprint(channel, "/", n))
}

// extendArchive adds one publication to each channel of the archive.
func (s *shop) extendArchive() {
	s.archived++
	commands := make([]string, archiveChannels)
	for i := range commands {
		commands[i] = fmt.Sprintf(
			`{"publish":{"tenant":"demo","channel":"archive.%d","data":%q,"idempotency_key":"%d"}}`,
			i, archiveData(i, s.archived), s.archived)
	}
	s.call(s.node(s.archived), s.key.key, "batch", `{"commands":[%s]}`, strings.Join(commands, ","))
}

// fillHistory brings the archive and the feeds to their retention limit, so that each later publication evicts one.
func (s *shop) fillHistory() {
	for i := range retained {
		s.extendArchive()
		s.call(s.node(i), s.key.key, "broadcast", `{"tenant":"demo","channels":["%s"],"data":"filler"}`,
			strings.Join(feedChannels, `","`))
	}
	s.epoch = s.history(0, s.key.key, "demo", "archive.0").epoch
	s.cluster.logf("%d channels have %d publications of %d bytes each", archiveChannels, retained, publicationBytes)
}

// addRecords has the installed version store one more of everything.
func (s *shop) addRecords() {
	c, n := s.cluster, s.node(len(s.records))
	r := record{name: fmt.Sprint("step", len(s.records))}
	s.extendArchive()

	var tenant struct {
		Secret string `json:"signing_secret"`
		Key    string `json:"api_key"`
	}
	runJSON := func(args ...string) {
		must(s.t, json.Unmarshal([]byte(c.run(append(args, "-o", "json")...)), &tenant))
	}
	runJSON("tenant", "add", r.name, "--max-connections=7777")
	r.tenantKey = tenant.Key
	s.refused = append(s.refused, refusal{"a revoked secret", r.name, s.token(tenant.Secret, r.name, "ann")})
	runJSON("tenant", "rotate-secret", r.name, "--revoke")
	r.tenantToken = s.token(tenant.Secret, r.name, "ann")
	runJSON("tenant", "key", "create", r.name, "leaked")
	c.run("tenant", "key", "revoke", r.name, "leaked")
	s.call(n, r.tenantKey, "publish", `{"channel":"room","data":%q,"idempotency_key":"1"}`, r.name)
	for _, name := range []string{"demo", r.name} {
		s.call(n, s.key.key, "update",
			`{"tenant":%q,"channel":"state:steps","ops":[{"op":"set","key":%q,"data":"of %[2]s"}]}`, name, r.name)
	}

	leaked := s.newKey(r.name)
	r.revokedKeys, r.revokedSettings = []string{tenant.Key, leaked.key}, s.writeSettings(leaked)
	c.run("config", "apply", r.revokedSettings)
	s.call(n, leaked.key, "blocked", `{"tenant":"demo"}`)
	s.records = append(s.records, r)
	c.run("config", "apply", s.writeSettings(), "--revoke")

	for method, fields := range map[string]string{"block": `"for_ms":3600000`, "refresh": `"new_token":true`} {
		user := method + "-" + r.name
		s.refused = append(s.refused, refusal{user, "demo", s.token(s.secret, "demo", user)})
		s.call(n, s.key.key, method, `{"tenant":"demo","user":%q,%s}`, user, fields)
	}
}

type storedHistory struct {
	epoch string
	data  []string
}

// history reads all retained publications of a channel.
func (s *shop) history(node int, key, tenant, channel string) (h storedHistory) {
	s.t.Helper()
	for since := json.RawMessage("null"); ; {
		var page struct {
			Publications []struct{ Data string }
			Position     json.RawMessage
			More         bool
		}
		text := s.call(s.node(node), key, "history", `{"tenant":%q,"channel":%q,"limit":%d,"since":%s}`,
			tenant, channel, 2*retained, since)
		must(s.t, json.Unmarshal([]byte(text), &page))
		for _, p := range page.Publications {
			h.data = append(h.data, p.Data)
		}
		if since = page.Position; !page.More {
			var position struct{ Incarnation string }
			must(s.t, json.Unmarshal(since, &position))
			h.epoch = position.Incarnation
			return h
		}
	}
}

// checkArchive reads one in every few channels of the archive, which must have exactly their latest publications.
func (s *shop) checkArchive(every int) {
	s.t.Helper()
	for i := s.archived % every; i < archiveChannels; i += every {
		want := make([]string, retained)
		for j := range want {
			want[j] = archiveData(i, s.archived-retained+1+j)
		}
		got := s.history(i, s.key.key, "demo", fmt.Sprint("archive.", i))
		if !slices.Equal(got.data, want) || s.epoch != "" && got.epoch != s.epoch {
			s.t.Fatalf("archive.%d has the epoch %q and %.9q, want %q and the last %d of %d publications",
				i, got.epoch, got.data, s.epoch, retained, s.archived)
		}
	}
}

// check verifies that the records are whole, and that every node enforces the settings and the revocations.
func (s *shop) check() {
	s.t.Helper()
	token := s.token(s.secret, "demo", "ann")
	for _, r := range s.records {
		wantSoon(s.t, "the tenant's limit", "7777", func() string { return s.cluster.run("tenant", "show", r.name) })
		for i := range s.cluster.nodes {
			s.checkRecord(i, r, token)
		}
	}
	for _, r := range s.refused {
		for _, n := range s.cluster.nodes {
			if got := s.tryLogin(n, r.tenant, r.token); !isRefusal.MatchString(got) {
				s.t.Errorf("%s, tenant %s, %s: got %s, want a refusal", n.id, r.tenant, r.why, got)
			}
		}
	}
}

func (s *shop) checkRecord(node int, r record, token string) {
	s.t.Helper()
	n := s.node(node)
	if got := s.history(node, r.tenantKey, r.name, "room").data; !slices.Equal(got, []string{r.name}) {
		s.t.Errorf("%s: the history of tenant %s is %q", n.id, r.name, got)
	}
	for _, tenant := range []string{"demo", r.name} {
		got := s.call(n, s.key.key, "state", `{"tenant":%q,"channel":"state:steps"}`, tenant)
		if !strings.Contains(got, "of "+r.name) {
			s.t.Errorf("%s: tenant %s has the state %s, want the key %s", n.id, tenant, got, r.name)
		}
	}
	for _, key := range r.revokedKeys {
		if status, text := s.post(n, key, "blocked", `{"tenant":"`+r.name+`"}`); status != http.StatusUnauthorized {
			s.t.Errorf("%s: a revoked API key of %s got status %d: %s", n.id, r.name, status, text)
		}
	}
	if got := s.tryLogin(n, r.name, r.tenantToken); !strings.Contains(got, `"connected"`) {
		s.t.Errorf("%s: a valid token of tenant %s got %s", n.id, r.name, got)
	}
	socket, _ := s.login(n, "demo", `"token":%q`, token)
	defer socket.Close()
	_ = socket.Send(`{"id":2,"subscribe":{"channel":"fire.%s"}}`, r.name) // a failure also fails the read
	if _, err := socket.Expect(`{"id":2,"error":{"code":403…`, isNotice); err != nil {
		s.t.Errorf("%s: the stored rule of %s: %v", n.id, r.name, err)
	}
}

// checkRevokedSettings verifies that the revoked API keys cannot return to the settings.
func (s *shop) checkRevokedSettings() {
	s.t.Helper()
	c := s.cluster
	for _, r := range s.records {
		stdout, stderr, code := harness.RunBinary(s.t, c.program, c.environ(), "config", "apply", r.revokedSettings)
		if code == 0 || !strings.Contains(stderr, "revoked") {
			s.t.Errorf("applying the revoked key of %s: exit code %d: %s%s", r.name, code, stdout, stderr)
		}
	}
}

func (s *shop) checkWebhook() {
	s.t.Helper()
	s.events.CheckAgainstJournal(s.t, s.cluster.natsURL(s.node(0)), []string{"feed.api"})
}

// enqueue commits two outbox rows, which publish the text and count it in a state channel.
const enqueue = `SELECT hawser.publish('demo', 'feed.outbox', to_jsonb($1::text)), hawser.enqueue('update',
	'{"tenant":"demo","channel":"state:outbox","ops":[{"op":"increment","key":"rows","data":1}]}')`

// countedRows returns how often the increment of enqueue has taken effect.
func (s *shop) countedRows() uint64 {
	s.t.Helper()
	var state struct{ Entries [1]struct{ Data uint64 } }
	text := s.call(s.node(0), s.key.key, "state", `{"tenant":"demo","channel":"state:outbox"}`)
	must(s.t, json.Unmarshal([]byte(text), &state))
	return state.Entries[0].Data
}

// checkOutbox verifies that each increment has taken effect exactly once.
func (s *shop) checkOutbox(want uint64) {
	s.t.Helper()
	s.db.AwaitEmpty(s.t)
	failed := s.db.Text(s.t, "SELECT min(reason) FROM hawser.outbox_failed")
	if got := s.countedRows(); got != want || failed != "" {
		s.t.Errorf("the outbox has run %d increments, want %d; failed rows: %q", got, want, failed)
	}
}

// takeOverOutbox verifies that the outbox continues in a restored cluster.
func (s *shop) takeOverOutbox() {
	s.t.Helper()
	before := s.countedRows()
	s.db.Run(s.t, enqueue, "restored")
	s.cluster.run("outbox", "take-over", "--yes")
	s.checkOutbox(before + 1)
}

// checkFeeds verifies that the history of each feed is full and consecutive, and reaches the given number.
func (s *shop) checkFeeds(least map[string]uint64) {
	s.t.Helper()
	for _, name := range []string{"api", "nats", "outbox"} {
		data, tally := s.history(0, s.key.key, "demo", "feed."+name).data, harness.Tally{JoinsLate: true}
		for _, match := range feedPayload.FindAllStringSubmatch(strings.Join(data, ""), -1) {
			tally.Record([]byte(match[2]))
		}
		if err := tally.Err(); err != nil || len(data) != retained || tally.Last() < least[name] {
			s.t.Errorf("feed.%s has %d publications up to number %d, want %d up to at least %d: %v",
				name, len(data), tally.Last(), retained, least[name], err)
		}
	}
}
