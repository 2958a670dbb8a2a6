//go:build slow

package operate

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/client"
	"hawser/edge/optional/filter/wasmtest"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// keyGeneration numbers a signing secret and an API key that are rotated together.
type keyGeneration int

func (g keyGeneration) secret() string { return fmt.Sprintf("signing-secret-%017d", g) }
func (g keyGeneration) apiKey() string { return fmt.Sprint("api-key-", int(g)) }

const (
	trafficKey = "key-of-the-publisher"
	ordersRule = `{pattern: "orders.>", subscribe: allow, class: history, history_messages: 1000},`
)

func settingsText(g keyGeneration, rules string) string {
	entry := func(name, bearer string) string {
		return appapi.Key{
			Name:   name,
			Tenant: appapi.AnyTenant,
			Scopes: appapi.Scopes,
			Hash:   sha256.Sum256([]byte(bearer)),
		}.String()
	}
	return fmt.Sprintf(`
auth: {allow_anonymous: true, hmac_secret: %s, resume_secret: %s}
edge: {recovery_messages: 20000}
applications: {keys: [%q, %q]}
channels: [%s {pattern: "fire.>", subscribe: allow}, {pattern: ">", subscribe: allow, class: history, history_messages: 20000}]
`, g.secret(), harness.Secret, entry("rotated", g.apiKey()), entry("traffic", trafficKey), rules)
}

type settingsSite struct{ *harness.Cluster }

func startSettingsSite(t *testing.T, nodes int) settingsSite {
	return settingsSite{harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  nodes,
		Config: settingsText(0, ""),
		Errors: slices.Concat(growthErrors, harness.EvictionErrors, []string{"nats error"}),
		Own: func(n *harness.Node) []string {
			args := []string{"--applications.listen=" + n.Host + ":8060", "--cluster.placement=accept"}
			if n.ID == "n2" {
				args = append(args, "--nats.max_store=6GiB")
			}
			return args
		},
	})}
}

func (s settingsSite) run(args ...string) (output string, code int) {
	var urls []string
	for _, n := range s.Nodes {
		urls = append(urls, "http://"+n.Process.Admin)
	}
	stdout, stderr, code := harness.Run(s.T, []string{"HAWSER_ADMIN=" + strings.Join(urls, ",")},
		append([]string{"config"}, args...)...)
	return stdout + stderr, code
}

// want runs a subcommand of "hawser config", and checks its exit code and output.
func (s settingsSite) want(code int, text string, args ...string) string {
	s.T.Helper()
	began := time.Now()
	output, got := s.run(args...)
	if got != code || !strings.Contains(output, text) {
		s.T.Fatalf("config %v: got exit code %d, want %d and %q:\n%s", args, got, code, text, output)
	}
	s.T.Logf("config %s took %v", args[0], time.Since(began).Round(time.Millisecond))
	return output
}

func (s settingsSite) write(text string) string {
	path := filepath.Join(s.T.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.T.Fatal(err)
	}
	return path
}

// publishWith returns the status of a publication through a node's API, or 0 if the node does not respond.
func publishWith(ctx context.Context, host, key, tenant, channel string, n int) int {
	body := fmt.Sprintf(`{"tenant":%q,"channel":%q,"data":%d}`, tenant, channel, n)
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+host+":8060/v1/publish",
		strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+key)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

// accepts reports whether a node accepts the API key and a token of a generation.
func (g keyGeneration) accepts(t *testing.T, host, edge string) (key, token bool) {
	key = publishWith(t.Context(), host, g.apiKey(), "other", "fire.probe", 0) == http.StatusOK
	signed, err := auth.Mint(auth.MintOptions{Secret: g.secret(), Tenant: "other", User: "ann", TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	c, err := harness.DialPlain(edge, nil)
	if err != nil {
		return key, false
	}
	defer c.Conn.Close()
	if c.FinishHandshake(strings.Replace(wsclient.Handshake(edge, ""), "/ws/demo", "/ws/other", 1)) != nil {
		return key, false
	}
	reply, _ := c.Call(`"connect":{"token":%q}`, signed)
	return key, reply.Connected != nil
}

// wantKeys waits until a node accepts the valid keys. The node must never accept the revoked ones.
func wantKeys(t *testing.T, host, edge string, valid, revoked keyGeneration) {
	t.Helper()
	testkit.Within(t, harness.DrainTime, fmt.Sprintf("%s accepts keys %d", edge, valid), func() bool {
		if key, token := revoked.accepts(t, host, edge); key || token {
			t.Fatalf("%s accepts revoked keys %d (API key: %v, token: %v)", edge, revoked, key, token)
		}
		key, token := valid.accepts(t, host, edge)
		return key && token
	})
}

func (s settingsSite) wantKeys(valid, revoked keyGeneration) {
	s.T.Helper()
	for _, n := range s.Live() { // before any waiting
		if key, token := revoked.accepts(s.T, n.Host, n.Edge); key || token {
			s.T.Fatalf("%s accepts revoked keys %d (API key: %v, token: %v)", n.ID, revoked, key, token)
		}
	}
	for _, n := range s.Live() {
		wantKeys(s.T, n.Host, n.Edge, valid, revoked)
	}
}

// restart starts a node, and tries the revoked keys from its first moment.
func (s settingsSite) restart(n *harness.Node, valid, revoked keyGeneration) {
	s.T.Helper()
	edge := n.Edge
	s.Launch(n, edge, n.Process.Admin, n.Peer)
	wantKeys(s.T, n.Host, edge, valid, revoked)
	s.Serve(n)
}

// orderFeed publishes numbers to a channel whose stream changes, and has a subscriber on each running node.
type orderFeed struct {
	t    *testing.T
	stop func()

	mu        sync.Mutex
	confirmed []int
	received  map[string][]int // by node; 0 stands for a reported gap
	closed    map[string]bool
}

func (s settingsSite) startOrders(tenant string) *orderFeed {
	f, nodes := &orderFeed{t: s.T, received: map[string][]int{}, closed: map[string]bool{}}, s.Live()
	channel := fmt.Sprint("orders.", time.Now().UnixNano())
	for _, n := range nodes {
		record := func(number int) { f.locked(func() { f.received[n.ID] = append(f.received[n.ID], number) }) }
		c := harness.DialSDK(s.T, n.Process, client.Config{
			URL:   "ws://" + n.Edge + "/ws/" + tenant,
			OnGap: func(context.Context, client.Gap) error { record(0); return nil },
			OnState: func(_ context.Context, change client.StateChange) {
				f.locked(func() { f.closed[n.ID] = f.closed[n.ID] || change.From == client.Connected })
			},
		})
		testkit.Within(s.T, harness.DrainTime, "subscribe to "+channel, func() bool {
			_, err := c.Subscribe(testkit.Context(s.T), channel, func(_ context.Context, p client.Publication) {
				number, _ := strconv.Atoi(string(p.Data))
				record(number)
			})
			return err == nil
		})
	}
	ctx, cancel := context.WithCancel(s.T.Context())
	var publishing sync.WaitGroup
	f.stop = func() { cancel(); publishing.Wait() }
	s.T.Cleanup(f.stop)
	publishing.Go(func() {
		for number := 1; ticks.Sleep(ctx, 10*time.Millisecond); number++ {
			if publishWith(ctx, nodes[number%len(nodes)].Host, trafficKey, tenant, channel, number) == http.StatusOK {
				f.locked(func() { f.confirmed = append(f.confirmed, number) })
			}
		}
	})
	return f
}

func (f *orderFeed) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// check waits for a new publication, and verifies that a gap notice precedes each jump over a confirmed one.
func (f *orderFeed) check(nodes []*harness.Node) {
	f.t.Helper()
	var known int
	f.locked(func() { known = len(f.confirmed) })
	for _, n := range nodes {
		testkit.Within(f.t, harness.DrainTime, "orders arrive on "+n.ID, func() (arrived bool) {
			f.locked(func() {
				arrived = len(f.confirmed) > known+1 &&
					slices.ContainsFunc(f.received[n.ID], func(x int) bool { return x >= f.confirmed[known+1] })
			})
			return arrived
		})
		f.locked(func() {
			last, wasTold := 0, false
			for _, number := range f.received[n.ID] {
				isSkipped := func(x int) bool { return last < x && x < number }
				isRepeat := number != 0 && number == last
				isSilentGap := number != 0 && !wasTold && slices.ContainsFunc(f.confirmed, isSkipped)
				if isRepeat || isSilentGap {
					f.t.Errorf("the subscriber on %s received order %d after %d without a notice", n.ID, number, last)
				}
				last, wasTold = max(last, number), number == 0
			}
			if f.closed[n.ID] {
				f.t.Errorf("the subscriber on %s was disconnected", n.ID)
			}
		})
	}
}

// TestSettingsUnderTraffic adds a history rule, rotates the keys and returns to the earlier version:
// while a node is down, on a healthy cluster, and while the leader is killed.
func TestSettingsUnderTraffic(t *testing.T) {
	t.Parallel()
	s := startSettingsSite(t, 3)
	if _, err := s.Admin().PutTenant(testkit.Context(t), "acme", tenants.Settings{}); err != nil {
		t.Fatal(err)
	}
	awaitTolerance := func() {
		testkit.Within(t, harness.DrainTime, "the cluster tolerates a failure", func() bool {
			stdout, _, _ := harness.Run(t, nil, "cluster", "status", "--admin=http://"+s.Nodes[0].Process.Admin)
			return strings.Contains(strings.Join(strings.Fields(stdout), " "), "failure tolerance 1 node")
		})
	}
	awaitTolerance()
	var servers []string
	for _, n := range s.Nodes {
		servers = append(servers, n.NATS)
	}
	channels := harness.ChannelNames(2)
	crowd := s.Gather(9, channels)
	publisher := harness.StartPublisher(t, strings.Join(servers, ","), channels, 40*time.Millisecond)
	feeds := []*orderFeed{s.startOrders("acme"), s.startOrders("other")}
	var affected []*harness.Listener
	check := func() {
		t.Helper()
		crowd.AwaitNews(publisher)
		for _, f := range feeds {
			f.check(s.Live())
		}
		n := crowd.Count(func(l *harness.Listener) bool { return l.Disturbed() && !slices.Contains(affected, l) })
		if n > 0 {
			t.Errorf("%d clients of running nodes were disconnected", n)
		}
	}
	bringBack := func(n *harness.Node, valid, revoked keyGeneration) {
		for _, f := range feeds {
			f.stop()
		}
		s.restart(n, valid, revoked)
		s.AwaitRing()
		feeds = []*orderFeed{s.startOrders("acme"), s.startOrders("other")}
		check()
		awaitTolerance()
		crowd.ResetEvents()
		affected = nil
	}
	// cycle ends with the settings of the given version, which has the keys "from".
	cycle := func(version string, from, to keyGeneration) {
		t.Helper()
		s.want(0, "is in effect", "apply", s.write(settingsText(from, ordersRule)))
		check()
		s.want(0, "auth.hmac_secret", "apply", s.write(settingsText(to, ordersRule)))
		s.wantKeys(to, from)
		s.want(0, "- {pattern: orders.>", "rollback", version)
		s.wantKeys(from, to)
		check()
	}
	check()
	awaitTolerance()

	// The node is down during the first change, so its data directory knows nothing of stored settings.
	down := harness.Without(s.Nodes, s.Leader())[0]
	affected = crowd.ListenersOn(down)
	s.Crash(down)
	cycle("1", 0, 1)
	s.want(0, "Not reached: "+down.ID, "apply", s.write(settingsText(2, "")))
	bringBack(down, 2, 0)

	cycle("5", 2, 3)

	// The leader dies after it has committed a change, while it waits for the new streams.
	awaitTolerance()
	leader, file := s.Leader(), s.write(settingsText(4, strings.Replace(ordersRule, "orders.>", "orders.*", 1)))
	affected = crowd.ListenersOn(leader)
	reloads := leader.Log.Count("configuration reloaded")
	var command sync.WaitGroup
	command.Go(func() {
		output, code := s.run("apply", file, "--if-version=8")
		if code != 0 || !strings.Contains(output, "Version 9 is in effect") {
			t.Errorf("apply while the leader is killed: exit code %d: %s", code, output)
		}
	})
	testkit.Poll(func() bool { return leader.Log.Count("configuration reloaded") > reloads })
	s.Crash(leader)
	command.Wait()
	s.wantKeys(4, 2)
	check()
	s.want(0, "Version 10 is in effect", "rollback")
	s.wantKeys(2, 4)
	check()
	bringBack(leader, 2, 4)

	publisher.Stop()
	crowd.AwaitLast(publisher)
	crowd.CheckHistory(publisher)
}

// TestStoredSettings covers the commands, bad input, and the relation to the nodes' own files.
func TestStoredSettings(t *testing.T) {
	t.Parallel()
	s := startSettingsSite(t, 3)
	withFilter := func(module string) string {
		return s.write(settingsText(1, "") +
			fmt.Sprintf("filters: [{name: f, file: %q, publish: ['>']}]\n", s.write(module)))
	}
	for want, file := range map[string]string{
		`:1: unknown section "chanels"`: s.write("chanels: []"),
		"auth.hmac_secret_file":         s.write("auth: {hmac_secret_file: missing}"),
		"n1, n2, n3: auth.hmac_secret":  s.write("channels: []"),
		"has no channel rules":          s.write("auth: {allow_anonymous: true}"),
		"n1, n2, n3: filters[0].file":   withFilter("not a module"),
		"changed; n2: channels": s.write(settingsText(0,
			`{pattern: big, subscribe: allow, class: history, history_bytes: 7GiB},`)),
		"does not stand for a current": s.write("auth: {hmac_secret: 'redacted:0123456789ab'}"),
	} {
		s.want(2, want, "apply", file)
	}

	// A custom section makes the module larger than a Raft entry may be.
	padding := make([]byte, 5<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(padding[1:])
	file := withFilter(string(wasmtest.Module{Handler: wasmtest.Allow}.Bytes()) +
		"\x00\x80\x80\xc0\x02" + string(padding))
	s.want(0, "valid on n1, n2, n3. The current version is still 0", "apply", file, "--dry-run")
	s.want(1, "version 0, not 3", "apply", file, "--if-version=3")
	s.wantKeys(0, 1)
	printed := s.want(0, "Version 2 is in effect on n1, n2, n3", "apply", file, "--if-version=0", "--reason=rotation")
	printed += s.want(0, "ignores its own values of auth.hmac_secret, applications.keys", "history")
	shown := s.want(0, "hmac_secret: redacted:", "show")
	s.want(0, "No setting differs.\nVersion 2", "apply", s.write(shown))
	s.want(0, keyGeneration(0).secret(), "show", "1", "--secrets")

	// A repeated request adds no version, even though a rollback is relative.
	for range 2 {
		o, err := s.Admin().ChangeSettings(t.Context(), api.ChangeSettings{Rollback: true},
			adminclient.IdempotencyKey("once"))
		if err != nil || o.Version != 3 {
			t.Fatalf("rollback: got %+v, %v", o, err)
		}
		encoded, _ := json.Marshal(o)
		printed += string(encoded)
	}
	s.want(0, "become valid again: applications.keys, auth.hmac_secret", "rollback")

	n3 := s.Nodes[2]
	n3.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the node reports its ignored keys", func() bool {
		return strings.Contains(n3.Log.String(), "ignores its own values")
	})
	s.wantKeys(1, 0)
	for _, n := range s.Nodes {
		audit, _ := os.ReadFile(filepath.Join(n.Dir, "audit.jsonl"))
		printed += n.Log.String() + string(audit)
	}
	printed += shown
	if strings.Contains(printed, "signing-secret") || strings.Contains(printed, harness.Secret) {
		t.Errorf("a secret was printed or logged:\n%s", printed)
	}

	n3.Configure(settingsText(5, ""))
	s.want(1, "differ in auth.hmac_secret", "use-files")
	n3.Configure("node: {log_level: info}")
	s.want(2, "n3: auth.hmac_secret", "use-files")
	for _, n := range s.Nodes {
		n.Configure(settingsText(5, ""))
	}
	s.want(0, "Version 5", "use-files")
	s.wantKeys(5, 1)
	n3.Configure(settingsText(6, ""))
	n3.Signal(syscall.SIGHUP)
	wantKeys(t, n3.Host, n3.Edge, 6, 1)
	s.want(0, "Version 7", "rollback", "4")

	// Without a quorum, a running node keeps its settings, but a node that starts cannot know that they are current.
	s.Crash(s.Nodes[:2]...)
	testkit.Within(t, harness.DrainTime, "the remaining node accepts tokens", func() bool {
		_, token := keyGeneration(1).accepts(t, n3.Host, n3.Edge)
		return token
	})
	s.Crash(n3)
	s.Launch(n3, n3.Edge, n3.Process.Admin, n3.Peer)
	n3.AwaitServing()
	key, token := keyGeneration(1).accepts(t, n3.Host, n3.Edge)
	if key || token || n3.Metric("hawser_cluster_settings_outdated") != 1 {
		t.Errorf("a node that started alone serves (API key: %v, token: %v)", key, token)
	}
	s.restart(s.Nodes[0], 1, 0)
	wantKeys(t, n3.Host, n3.Edge, 1, 0)
}
