//go:build slow

package operate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/backend/webhook"
	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// backupRules is the configuration of the clusters that are backed up and restored.
const backupRules = `
auth: {allow_anonymous: true, hmac_secret: "` + harness.Secret + `", resume_secret: "` + harness.Secret + `"}
channels:
  - {pattern: "doc.>", subscribe: allow, publish: allow, class: state, state_lease: 2s}
  - {pattern: "quick.>", subscribe: allow, publish: allow, publish_to: channel, class: history, storage: memory, history_bytes: 1MiB}
  - {pattern: ">", subscribe: allow, publish: allow, publish_to: channel, class: history}
`

// backupStory holds what the steps of TestBackup share.
type backupStory struct {
	config  string
	events  *sessionEvents
	file    string
	history map[string][]client.Publication // by channel, at the time of the backup
	stored  map[string][]jetstream.RawStreamMsg
	closed  string          // a session that had ended before the backup
	open    string          // a session that was connected during the backup
	revoked string          // a token that was revoked before the backup
	later   client.Position // a position after the backup

	// closedEvents counts the deliveries of one event until the backup. A change of leader can repeat an event.
	closedEvents int

	secrets          []string // the resume secret and the secret of the webhook
	encrypted        string   // an encrypted backup of the first cluster
	encrypt, decrypt string   // flags
}

var backupChannels = []string{"news.a", "news.b", "quick.a"}

// TestBackup backs up three nodes, destroys them, and restores the backup into other clusters.
func TestBackup(t *testing.T) {
	t.Parallel()
	s := &backupStory{events: new(sessionEvents), file: filepath.Join(t.TempDir(), "first.backup")}
	receiver := httptest.NewServer(s.events)
	t.Cleanup(receiver.Close)
	s.secrets, s.encrypted = []string{harness.Secret, webhook.NewSecret()}, s.file+".age"
	s.encrypt, s.decrypt = newBackupKey(t)
	s.config = backupRules +
		fmt.Sprintf("webhooks: [{name: app, url: '%s', secrets: [%s]}]\n", receiver.URL, s.secrets[1])
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"back up and roll back", s.backUpAndRollBack},
		{"three nodes to one", s.restoreIntoOne},
		{"one node to three", s.restoreIntoThree},
		{"external NATS", s.restoreIntoExternal},
		{"with the settings", s.restoreWithSettings},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// TestBackupNamesOtherStreams sends the requests to a follower, which must pass on the leader's warning.
func TestBackupNamesOtherStreams(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(new(sessionEvents)) // a webhook adds a stream for its progress
	t.Cleanup(receiver.Close)
	hook := fmt.Sprintf("webhooks: [{name: app, url: '%s', secrets: [%s]}]\n", receiver.URL, webhook.NewSecret())
	c := (&backupStory{config: backupRules + hook}).startThree(t)
	n, dir := harness.Without(c.Nodes, c.Leader())[0].Process, t.TempDir()
	if report := runAdmin(t, n, "backup", filepath.Join(dir, "first")); strings.Contains(report, "omits") {
		t.Errorf("a cluster with only its own streams got a warning:\n%s", report)
	}
	js, ctx := openJetStream(t, n), testkit.Context(t)
	if _, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "ORDERS"}); err != nil {
		t.Fatal(err)
	}
	if _, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "carts"}); err != nil {
		t.Fatal(err)
	}
	const want = `omits your own JetStream streams: "KV_carts", "ORDERS"; save each with "nats stream backup NAME DIR"`
	wantPhrases(t, runAdmin(t, n, "backup", filepath.Join(dir, "second")), want)
	verified, _, _ := harness.Run(t, nil, "backup", "verify", filepath.Join(dir, "second"))
	wantPhrases(t, verified, want)
	response, err := harness.Web.Post("http://"+n.Admin+"/v1/backup", "application/json", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		t.Fatal(err)
	}
	wantPhrases(t, response.Header.Get("Hawser-Warning"), want)
}

func (s *backupStory) startThree(t *testing.T) *harness.Cluster {
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: s.config,
		Errors: []string{"nats server", "nats error"},
	})
	awaitRestoredReplicas(t, c.Nodes[0].Process, 3)
	return c
}

func (s *backupStory) backUpAndRollBack(t *testing.T) {
	c, ctx := s.startThree(t), testkit.Context(t)
	n := harness.Without(c.Nodes, c.Leader())[0].Process
	if _, err := adminOf(t, n).AddTenant(ctx, "acme", map[string]any{}); err != nil {
		t.Fatal(err)
	}
	app := harness.ConnectApp(t, n.NATS)
	publishStored(t, app, "acme", "news.a", "for a tenant")
	gone := harness.DialSDK(t, n, client.Config{})
	s.closed = gone.Session().ID
	if err := gone.Close(ctx); err != nil {
		t.Fatal(err)
	}
	writer := harness.DialSDK(t, n, client.Config{})
	s.open = writer.Session().ID
	for i := range 60 {
		if err := writer.Publish(ctx, backupChannels[i%3], harness.Number(i)); err != nil {
			t.Fatal(err)
		}
	}
	doc, err := writer.Watch(ctx, "doc.1")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := doc.Update(ctx, client.Set("title", []byte(`"first"`)),
		client.Set("cursor", []byte("1")).Ephemeral()); err != nil {
		t.Fatal(err)
	}
	harness.Request(t, app, "hw.app.demo.block", `{"user":"mallory","for_ms":3600000}`)
	s.revoked = harness.MintToken(t, "--user=eve")
	wantPhrases(t, harness.Request(t, app, "hw.app.demo.refresh", `{"user":"eve","new_token":true}`), `"sessions"`)
	testkit.Eventually(t, "the webhook has saved its progress", func() bool {
		hooks, err := adminOf(t, n).Webhooks(ctx)
		if err != nil || s.events.count(s.open, "session.opened") == 0 {
			return false
		}
		w := hooks.Webhooks[0]
		return w.Waiting == 0 && w.Saved != nil && w.Saved.After(s.events.lastAt())
	})
	s.closedEvents = s.events.count(s.closed, "session.opened")
	s.history, s.stored = readHistory(t, writer), readStored(t, n)

	wantPhrases(t, runAdmin(t, n, "backup", s.file), "without the node-wide secrets")
	wantPhrases(t, runAdmin(t, n, "backup", s.encrypted, s.encrypt), "with the node-wide secrets")
	wantPhrases(t, harness.MustRead(t, s.file), "resume_secret")
	wantNoSecrets(t, "a backup", harness.MustRead(t, s.file)+harness.MustRead(t, s.encrypted), s.secrets...)
	if info, err := os.Stat(s.file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the backup file: got %v and error %v, want mode 0600", info, err)
	}
	listed, _, code := harness.Run(t, nil, "backup", "verify", s.file)
	if code != 0 || !strings.Contains(listed, "HW_hw_JOURNAL") || !strings.Contains(listed, "1 blocks") {
		t.Errorf("hawser backup verify: exit code %d, output:\n%s", code, listed)
	}
	if c.Leader().Metric("hawser_node_backup_last_success_timestamp_seconds") == 0 {
		t.Error("the leader does not report the time of the backup")
	}

	s.later, err = writer.PublishWith(ctx, "news.a", []byte(`"after the backup"`), client.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := doc.Update(ctx, client.Set("title", []byte(`"second"`)),
		client.Set("added", []byte("2"))); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, n, "--yes", "restore", s.file)
	var gaps atomic.Int64
	var sinks []*harness.Sink
	for _, node := range c.Nodes {
		listener := harness.DialSDK(t, node.Process, client.Config{
			OnGap: func(context.Context, client.Gap) error { gaps.Add(1); return nil },
		})
		sinks = append(sinks, harness.SubscribeSDK(t, listener, "news.a"))
	}
	out := runAdmin(t, n, "restore", s.file, "--yes")
	if !strings.Contains(out, "the journal does not need to be restored") {
		t.Errorf("the restore replaced the journal of the same cluster:\n%s", out)
	}
	s.checkHistory(t, n)
	testkit.Eventually(t, "every subscriber is told of the gap", func() bool { return gaps.Load() >= 3 })
	testkit.Eventually(t, "the state subscriber has the restored keys", func() bool {
		title, _ := doc.Get("title")
		_, added := doc.Get("added")
		return string(title.Data()) == `"first"` && !added
	})
	if _, err := doc.Update(testkit.Context(t), client.Set("title", []byte(`"third"`))); err != nil {
		t.Errorf("cannot update the state after the restore: %v", err)
	}
	s.checkLaterPosition(t, n)
	for _, sink := range sinks {
		sink.Want(t, []byte(`"reuses a number"`))
	}
	c.Crash(c.Nodes...)
}

func (s *backupStory) restoreIntoOne(t *testing.T) {
	n := harness.Start(t, harness.Setup{Config: s.config, Args: []string{"--node.id=solo"}})
	awaitRestoredReplicas(t, n, 1)
	s.checkDamagedBackups(t, n)
	runAdmin(t, n, "restore", s.file) // an empty cluster needs no confirmation
	s.checkHistory(t, n)
	runAdmin(t, n, "restore", s.file, "--yes")
	s.checkHistory(t, n)
	s.checkJournal(t, n, 0)

	s.file = filepath.Join(filepath.Dir(s.file), "second.backup")
	if err := os.WriteFile(s.file, []byte(runAdmin(t, n, "backup", "-")), 0o600); err != nil {
		t.Fatal(err)
	}
	s.checkRest(t, n)
}

// restoreIntoThree restores into nodes with the names of the first cluster, while clients are connected.
func (s *backupStory) restoreIntoThree(t *testing.T) {
	c := s.startThree(t)
	var connected []*client.Client
	for _, n := range c.Nodes {
		connected = append(connected, harness.DialSDK(t, n.Process, client.Config{}))
	}
	n := harness.Without(c.Nodes, c.Leader())[0].Process
	restore := exec.Command(harness.HawserBinary(t), "restore", "-", "--yes", "--admin", "http://"+n.Admin)
	restore.Stdin = strings.NewReader(harness.MustRead(t, s.file))
	if out, err := restore.CombinedOutput(); err != nil || bytes.Contains(out, []byte("not ready")) {
		t.Fatalf("hawser restore -: %v\n%s", err, out)
	}
	awaitRestoredReplicas(t, n, 3)
	s.checkHistory(t, n)
	s.checkJournal(t, n, len(connected))
	for _, one := range connected {
		id := one.Session().ID
		if err := one.Close(testkit.Context(t)); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the webhook reports the end of a session that outlasted the restore", func() bool {
			return s.events.count(id, "session.closed") == 1
		})
	}
	s.checkJournal(t, n, 0)
	s.checkRest(t, n)

	// The restored data does not depend on the server that received it.
	leader := c.Leader()
	c.Crash(leader)
	survivor := harness.DialSDK(t, harness.Without(c.Nodes, leader)[0].Process, client.Config{})
	testkit.Eventually(t, "the history survives the loss of the leader", func() bool {
		page, err := survivor.History(t.Context(), "news.b", client.HistoryQuery{Limit: 100})
		return err == nil && reflect.DeepEqual(page.Publications, s.history["news.b"])
	})
	c.Crash(c.Live()...)
}

func (s *backupStory) restoreIntoExternal(t *testing.T) {
	external := "--nats.url=" + harness.StartNATS(t).URL()
	for refusal, arg := range map[string]string{
		"nats.prefix":  "--nats.prefix=other",
		"cluster.name": "--cluster.name=other",
	} {
		n := harness.Start(t, harness.Setup{Config: backupRules, Args: []string{external, arg}})
		testkit.Eventually(t, "the node is ready", n.Ready)
		wantRefusal(t, n, refusal, "restore", s.file, "--yes")
		n.Stop()
	}
	n := harness.Start(t, harness.Setup{Config: s.config, Args: []string{external, "--node.id=outer"}})
	awaitRestoredReplicas(t, n, 1)
	runAdmin(t, n, "restore", s.file, "--yes")
	s.checkHistory(t, n)
	s.checkJournal(t, n, 0)
	s.checkRest(t, n)
}

// checkDamagedBackups verifies that the command and the server both reject damaged files.
func (s *backupStory) checkDamagedBackups(t *testing.T, n *harness.Process) {
	whole := []byte(harness.MustRead(t, s.file))
	flipped := bytes.Clone(whole)
	flipped[len(flipped)/2] ^= 1
	for want, data := range map[string][]byte{
		"truncated":           whole[:len(whole)-1],
		"corrupted":           flipped,
		"not a hawser backup": bytes.Repeat([]byte("text\n"), 1<<20),
	} {
		file := filepath.Join(t.TempDir(), "damaged")
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		wantRefusal(t, n, want, "restore", file, "--yes")
		_, err := adminOf(t, n).RestoreBackup(testkit.Context(t), bytes.NewReader(data), true)
		refused := new(api.Error)
		if !errors.As(err, &refused) || refused.Reason != api.ReasonInvalid ||
			!strings.Contains(refused.Message, want) {
			t.Errorf("the server: got %v, want an error that contains %q", err, want)
		}
	}
	runAdmin(t, n, "restore", s.file, "--dry-run")
	if stored := readStored(t, n); len(stored) > 0 {
		t.Errorf("a rejected backup or a dry run has changed the streams: %v", stored)
	}
}

// checkHistory compares the history with the one that was backed up, both in NATS and for a client.
func (s *backupStory) checkHistory(t *testing.T, n *harness.Process) {
	t.Helper()
	if got := readStored(t, n); !reflect.DeepEqual(got, s.stored) {
		t.Errorf("the stored messages differ:\ngot  %v\nwant %v", got, s.stored)
	}
	c := harness.DialSDK(t, n, client.Config{})
	defer c.Close(testkit.Context(t))
	if got := readHistory(t, c); !reflect.DeepEqual(got, s.history) {
		t.Errorf("the history differs:\ngot  %v\nwant %v", got, s.history)
	}
}

// checkLaterPosition verifies that a position after the backup causes a gap, although its sequence
// number is in use again.
func (s *backupStory) checkLaterPosition(t *testing.T, n *harness.Process) {
	t.Helper()
	c, ctx := harness.DialSDK(t, n, client.Config{}), testkit.Context(t)
	reused, err := c.PublishWith(ctx, "news.a", []byte(`"reuses a number"`), client.PublishOptions{})
	if err != nil || reused.Seq != s.later.Seq || reused.Incarnation == s.later.Incarnation {
		t.Fatalf("got position %v and error %v, want the number of %v in another epoch", reused, err, s.later)
	}
	if page, err := c.History(ctx, "news.a", client.HistoryQuery{Since: &s.later}); err != nil || !page.Gap {
		t.Errorf("history after %v: got gap %v and error %v, want a gap", s.later, page.Gap, err)
	}
}

func (s *backupStory) checkJournal(t *testing.T, n *harness.Process, open int) {
	t.Helper()
	var audit *api.Audit
	var err error
	if !testkit.Poll(func() bool {
		audit, err = adminOf(t, n).Audit(t.Context())
		return err == nil && audit.Exact && audit.Open == uint64(open)
	}) {
		t.Errorf("got the audit %+v and error %v, want an exact one with %d open connections", audit, err, open)
	}
	if _, err := adminOf(t, n).Autopsy(testkit.Context(t), "demo", s.closed); err != nil {
		t.Errorf("the journal lacks a session from before the backup: %v", err)
	}
	testkit.Eventually(t, "the webhook reports the end of the session that was lost", func() bool {
		return s.events.count(s.open, "session.closed") > 0
	})
	if got := s.events.count(s.closed, "session.opened"); got == 0 || got != s.closedEvents {
		t.Errorf("the webhook has received an event from before the backup %d times, and %d times until the backup", got, s.closedEvents)
	}
}

// checkRest checks the state channel, the block, the tenant and new publications.
func (s *backupStory) checkRest(t *testing.T, n *harness.Process) {
	t.Helper()
	ctx := testkit.Context(t)
	doc, err := harness.DialSDK(t, n, client.Config{}).Watch(ctx, "doc.1")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the state has its lasting key, but not its ephemeral key", func() bool {
		keys, _ := doc.Snapshot()
		return len(keys) == 1 && string(keys["title"].Data()) == `"first"`
	})
	app := harness.ConnectApp(t, n.NATS)
	if blocked := harness.Request(t, app, "hw.app.demo.blocked", "{}"); !strings.Contains(blocked, "mallory") {
		t.Errorf("the blocked users are %s, want mallory", blocked)
	}
	eve := harness.DialRaw(t, n)
	eve.Send(`{"id":1,"connect":{"token":%q}}`, s.revoked)
	if code, _ := eve.Closed(); code != cause.TokenExpired {
		t.Errorf("a revoked token: got the close code %d, want %d", code, cause.TokenExpired)
	}
	renewed, _ := harness.ConnectRaw(t, n, fmt.Sprintf(`"token":%q`, harness.MintToken(t, "--user=eve")))
	renewed.Alive()
	if _, err := adminOf(t, n).Tenant(ctx, "acme"); err != nil {
		t.Errorf("the tenant was not restored: %v", err)
	}
	s.checkLaterPosition(t, n)
	publishStored(t, app, "acme", "news.a", "for a tenant again")
	var history string
	testkit.Eventually(t, "the history has the new publication", func() bool { // see "Stale reads" in PROTOCOL.md
		history = harness.Request(t, app, "hw.app.acme.history", `{"channel":"news.a"}`)
		return strings.Contains(history, "for a tenant again")
	})
	if strings.Count(history, "for a tenant") != 2 {
		t.Errorf("the tenant's history is %s, want both publications", history)
	}
}

func adminOf(t *testing.T, n *harness.Process) *adminclient.Client {
	return harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + n.Admin}, HTTP: harness.Web})
}

// runAdmin runs a command against a node and returns its output.
func runAdmin(t *testing.T, n *harness.Process, args ...string) string {
	t.Helper()
	stdout, stderr, code := harness.Run(t, nil, append(args, "--admin", "http://"+n.Admin)...)
	isIncomplete := args[0] == "restore" && strings.Contains(stdout, "not ready")
	if code != 0 || isIncomplete {
		t.Fatalf("hawser %s: exit code %d\n%s%s\n%s", strings.Join(args, " "), code, stdout, stderr, n.Log)
	}
	return stdout
}

func wantRefusal(t *testing.T, n *harness.Process, want string, args ...string) {
	t.Helper()
	_, stderr, code := harness.Run(t, nil, append(args, "--admin", "http://"+n.Admin)...)
	if code == 0 || !strings.Contains(stderr, want) || !strings.Contains(stderr, "nothing was changed") {
		t.Errorf("hawser %s: got exit code %d and %q, want a refusal that contains %q",
			strings.Join(args, " "), code, stderr, want)
	}
}

// publishStored publishes as a backend, and repeats the request until a stream has stored it.
func publishStored(t *testing.T, app *nats.Conn, tenant, channel, text string) {
	t.Helper()
	request := fmt.Sprintf(`{"channel":%q,"data":%q,"idempotency_key":%q}`,
		channel, text, strings.ReplaceAll(text, " ", "-"))
	var response string
	if !testkit.Poll(func() bool {
		response = harness.Request(t, app, "hw.app."+tenant+".publish", request)
		return !strings.Contains(response, `"error"`)
	}) {
		t.Fatalf("cannot publish: %s", response)
	}
}

// listStreams returns the streams by name, or nil if JetStream does not respond.
func listStreams(ctx context.Context, js jetstream.JetStream) map[string]*jetstream.StreamInfo {
	ctx, cancel := context.WithTimeout(ctx, harness.AckWait)
	defer cancel()
	all, list := make(map[string]*jetstream.StreamInfo), js.ListStreams(ctx)
	for info := range list.Info() {
		all[info.Config.Name] = info
	}
	if list.Err() != nil {
		return nil
	}
	return all
}

func openJetStream(t *testing.T, n *harness.Process) jetstream.JetStream {
	js, err := jetstream.New(harness.ConnectApp(t, n.NATS))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// awaitRestoredReplicas waits until the node is ready and the streams of backupRules, the journal and the
// marks have the given number of current replicas.
func awaitRestoredReplicas(t *testing.T, n *harness.Process, want int) {
	t.Helper()
	js := openJetStream(t, n)
	testkit.Within(t, 3*testkit.Patience, "the streams have their replicas", func() bool {
		all := listStreams(t.Context(), js)
		for _, info := range all {
			if info.Config.Replicas != want {
				return false
			}
			if want <= 1 {
				continue
			}
			c := info.Cluster
			isBehind := func(r *jetstream.PeerInfo) bool { return !r.Current }
			if c.Leader == "" || len(c.Replicas) != want-1 || slices.ContainsFunc(c.Replicas, isBehind) {
				return false
			}
		}
		return len(all) >= 5 && n.Ready()
	})
}

// readStored returns the messages of the history streams that have any.
func readStored(t *testing.T, n *harness.Process) map[string][]jetstream.RawStreamMsg {
	t.Helper()
	js, ctx, all := openJetStream(t, n), testkit.Context(t), make(map[string][]jetstream.RawStreamMsg)
	var streams map[string]*jetstream.StreamInfo
	testkit.Eventually(t, "JetStream lists the streams", func() bool {
		streams = listStreams(ctx, js)
		return len(streams) >= 5
	})
	for name, info := range streams {
		if strings.Contains(name, "JOURNAL") || strings.Contains(name, "STATE") || strings.Contains(name, "@INDEX") ||
			info.State.Msgs == 0 {
			continue
		}
		stream, err := js.Stream(ctx, name)
		for seq := info.State.FirstSeq; err == nil && seq <= info.State.LastSeq; seq++ {
			var m *jetstream.RawStreamMsg
			if m, err = stream.GetMsg(ctx, seq); err == nil {
				all[name] = append(all[name], *m)
			}
		}
		if err != nil {
			t.Fatalf("stream %s: %v", name, err)
		}
	}
	return all
}

func readHistory(t *testing.T, c *client.Client) map[string][]client.Publication {
	t.Helper()
	all := make(map[string][]client.Publication)
	for _, channel := range backupChannels {
		page, err := c.History(testkit.Context(t), channel, client.HistoryQuery{Limit: 100})
		if err != nil || len(page.Publications) != 20 {
			t.Fatalf("history of %s: got %d publications and error %v, want 20", channel, len(page.Publications), err)
		}
		all[channel] = page.Publications
	}
	return all
}

// sessionEvents is a webhook receiver that counts every delivery.
type sessionEvents struct {
	mu     sync.Mutex
	counts map[[2]string]int // by session and event type
	last   time.Time
}

func (e *sessionEvents) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var event struct {
		Type string
		Data struct{ Session string }
	}
	if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.counts == nil {
		e.counts = make(map[[2]string]int)
	}
	e.counts[[2]string{event.Data.Session, event.Type}]++
	e.last = time.Now()
}

func (e *sessionEvents) count(session, kind string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.counts[[2]string{session, kind}]
}

func (e *sessionEvents) lastAt() time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.last
}
