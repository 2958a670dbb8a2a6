//go:build slow

package releases

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// site is a cluster of three nodes with embedded NATS, set up the way that users of a
// release would set it up. It uses that release's hawser-cluster.yml, certificates, secrets
// and tokens.
type site struct {
	t       *testing.T
	dir     string   // stands in for /etc/hawser
	config  string   // hawser.yml
	environ []string // environment for operator commands
	web     *http.Client
	token   string // an operator's token
	nodes   []*machine
}

// machine is one node of a site. It keeps its data and addresses when its binary is
// replaced.
type machine struct {
	*harness.Process
	id                             string
	edge, admin, peer, nats, route string // host:port
	dir                            string
	environ                        []string // contents of the node's node.env
	flags                          []string // added to the flags that launch passes
}

// newSite sets up three machines with the release's binary.
func newSite(t *testing.T, tree, old string) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir()}
	tls := filepath.Join(s.dir, "tls")
	s.run(old, "cert", "ca", tls)
	for _, name := range []string{"hmac", "resume", "nats"} {
		s.run(old, "token", "keygen", "--out", filepath.Join(s.dir, name))
	}
	var routes, joins []string
	for i := range 3 {
		at := harness.FreeAddresses(t, 5)
		n := &machine{
			id:    fmt.Sprintf("node-%d", i+1),
			edge:  at[0],
			admin: at[1],
			peer:  at[2],
			nats:  at[3],
			route: at[4],
			dir:   t.TempDir(),
		}
		host, _, err := net.SplitHostPort(n.admin)
		if err != nil {
			t.Fatal(err)
		}
		s.run(old, "cert", "node", tls, n.id, "--host", host)
		n.environ = []string{
			"HAWSER_NODE_ID=" + n.id,
			"HAWSER_CLUSTER_ADVERTISE=" + n.peer,
			"HAWSER_CLUSTER_ADMIN_URL=https://" + n.admin,
			"HAWSER_CLUSTER_PUBLIC_URL=ws://" + n.edge,
			"HAWSER_CLUSTER_ZONE=a",
		}
		routes, joins = append(routes, "nats://"+n.route), append(joins, "https://"+n.admin)
		s.nodes = append(s.nodes, n)
	}
	// Output: token T admin.tokens ENTRY.
	operator := strings.Fields(s.run(old, "token", "admin", "ops", "--role", "admin"))
	s.token = operator[1]
	text := harness.MustRead(t, filepath.Join(tree, "deploy", "hawser-cluster.yml"))
	s.config = strings.NewReplacer(
		"/etc/hawser/secrets", s.dir,
		"/etc/hawser", s.dir,
		"ops:admin:"+strings.Repeat("0", 64), operator[3],
		"live.>", "fire.>",
		"publish: refuse", "publish: token\n    publish_to: channel",
		"nats://10.0.0.1:6222, nats://10.0.0.2:6222, nats://10.0.0.3:6222", strings.Join(routes, ", "),
		"https://10.0.0.1:8090, https://10.0.0.2:8090, https://10.0.0.3:8090", strings.Join(joins, ", "),
	).Replace(text)
	s.environ = []string{"HAWSER_ADMIN=" + strings.Join(joins, ","), "HAWSER_ADMIN_TOKEN=" + s.token}
	s.web = trusting(t, filepath.Join(tls, "ca.crt"))
	return s
}

// trusting returns an HTTP client that trusts the CA certificate in file.
func trusting(t *testing.T, file string) *http.Client {
	t.Helper()
	text := harness.MustRead(t, file)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		t.Fatalf("no certificate in %s", file)
	}
	return &http.Client{
		Timeout:   testkit.Patience,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}},
	}
}

// run runs a command with the given binary and fails the test if the command fails.
func (s *site) run(binary string, args ...string) string {
	s.t.Helper()
	stdout, stderr, code := harness.RunBinary(s.t, binary, s.environ, args...)
	if code != 0 {
		s.t.Fatalf("hawser %s: exit code %d: %s%s", strings.Join(args, " "), code, stdout, stderr)
	}
	return stdout
}

// launch starts a node with the given binary and the node's existing data.
func (s *site) launch(n *machine, binary string) {
	s.t.Helper()
	config := strings.ReplaceAll(s.config, "/tls/node.", "/tls/"+n.id+".")
	n.Process = harness.Launch(s.t, harness.Setup{
		Binary:  binary,
		Config:  config,
		DataDir: n.dir,
		Environ: n.environ,
		Errors:  []string{"nats server", "nats error"},
		Args: append([]string{
			"--edge.listen=" + n.edge,
			"--admin.listen=" + n.admin,
			"--cluster.listen=" + n.peer,
			"--nats.listen=" + n.nats,
			"--nats.cluster_listen=" + n.route,
			"--cluster.move_within=1m",
			"--node.drain_timeout=2m",
		}, n.flags...),
	})
	process := n.Process
	s.t.Cleanup(func() { // runs before the process's own cleanup, which would drain the node
		if !process.Gone() {
			process.Kill()
		}
	})
}

// await waits until the given nodes are ready and active.
func (s *site) await(nodes ...*machine) {
	s.t.Helper()
	for _, n := range nodes {
		n.AwaitServing()
		testkit.Within(s.t, harness.DrainTime, n.id+" is ready", func() bool {
			return n.Gone() || s.status(n, "/readyz") == http.StatusOK
		})
		testkit.Within(s.t, harness.DrainTime, n.id+" is active", func() bool {
			got, err := s.client().Node(s.t.Context(), n.id)
			isActive := err == nil && got.State == "active"
			return n.Gone() || isActive
		})
		if n.Gone() {
			s.t.Fatalf("%s ended with %d", n.id, n.Exit())
		}
	}
}

func (s *site) status(n *machine, path string) int {
	response, err := s.web.Get("https://" + n.admin + path)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

// client returns a client of the current version for the cluster's admin API.
func (s *site) client() *adminclient.Client {
	s.t.Helper()
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "https://"+n.admin)
	}
	return harness.NewAdmin(s.t, adminclient.Config{URLs: urls, HTTP: s.web, Token: s.token, Attempts: 20})
}

// ask is like run but adds the --ca flag that commands need to reach the cluster.
func (s *site) ask(binary string, args ...string) string {
	s.t.Helper()
	return s.run(binary, append(args, "--ca="+filepath.Join(s.dir, "tls", "ca.crt"))...)
}

// replace restarts a node with a different binary, following the documented upgrade
// procedure.
func (s *site) replace(n *machine, operator, binary string) {
	s.t.Helper()
	began := time.Now()
	s.ask(operator, "node", "drain", n.id, "--wait", "--timeout=1m")
	drained := time.Now()
	n.Signal(syscall.SIGTERM)
	testkit.Within(s.t, harness.DrainTime, n.id+" exits", n.Gone)
	if n.Exit() != 0 {
		s.t.Errorf("%s: exit code %d after TERM, want 0", n.id, n.Exit())
	}
	stopped := time.Now()
	s.launch(n, binary)
	s.await(n)
	s.t.Logf("%s was drained in %v, stopped in %v, and active again in %v",
		n.id, drained.Sub(began).Round(time.Millisecond),
		stopped.Sub(drained).Round(time.Millisecond), time.Since(stopped).Round(time.Millisecond))
}

// upgradeInPlace has a node replace its process with the same binary.
func (s *site) upgradeInPlace(binary string, n *machine) {
	s.t.Helper()
	if runtime.GOOS == "linux" {
		s.ask(binary, "node", "upgrade", n.id)
	}
}

// fact describes state that the cluster must preserve. It consists of a command and the
// strings that the command's output must contain.
type fact struct {
	question string
	want     []string
}

// TestUpgrade upgrades three nodes from the previous release to the current version one at a time and
// then rolls them back. Meanwhile, applications publish and subscribe with the old and
// current versions of both SDKs.
//
// It verifies that no application notices, that each version reads the other's data, and
// that each version's commands can manage the other's nodes. A backend uses the HTTP
// API and webhooks throughout.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	tree, old := harness.Previous.Build(t)
	present := harness.HawserBinary(t)
	s := newSite(t, tree, old)
	backend := s.addBackend(old)
	for _, n := range s.nodes {
		s.launch(n, old)
	}
	s.await(s.nodes...)
	backend.awaitWebhook()
	apps := s.apps([]string{pressRoom, httpRoom})
	backend.startPublishing()
	backend.blockAndCheck()
	press := s.startTalk(apps)
	kept := s.decide(old, "node-1", "150", apps[0])
	s.check(present, kept)
	for i, n := range s.nodes {
		s.replace(n, []string{old, present}[i%2], present)
		s.upgradeInPlace(present, s.nodes[0])
		awaitTalk(t, apps)
		backend.blockAndCheck()
	}
	s.check(old, kept)
	kept = append(kept, s.decide(present, "node-2", "80", apps[1])...)
	for i, n := range s.nodes {
		s.replace(n, []string{present, old}[i%2], old)
		awaitTalk(t, apps)
		backend.blockAndCheck()
	}
	s.check(present, kept)
	press.Stop()
	backend.finish(apps)
	finishTalk(t, apps, press)
}

// pressRoom is the channel that an application without an SDK publishes to.
const pressRoom = "room.press"

// talkEvery is the interval between an application's publications.
const talkEvery = 200 * time.Millisecond

// nats returns the NATS URLs for backends.
func (s *site) nats() string {
	s.t.Helper()
	secret := harness.MustRead(s.t, filepath.Join(s.dir, "nats.secret"))
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "nats://hawser:"+strings.TrimSpace(secret)+"@"+n.nats)
	}
	return strings.Join(urls, ",")
}

// apps starts one application for each SDK of each version. Each application subscribes to
// the given channels and to the other applications' channels.
func (s *site) apps(channels []string) (all []*harness.SDKApp) {
	s.t.Helper()
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "ws://"+n.edge+"/ws/demo")
	}
	commands := harness.AppCommands(s.t)
	names := slices.Sorted(maps.Keys(commands))
	for _, name := range names {
		channels = append(channels, "room."+name)
	}
	for _, name := range names {
		token := s.run(harness.HawserBinary(s.t), "token", "gen", "--secret-file="+filepath.Join(s.dir, "hmac.secret"),
			"--tenant=demo", "--user="+name, "--sub=room.*", "--pub=room.*")
		all = append(all, harness.StartApp(s.t, name, commands[name], "--urls="+strings.Join(urls, ","),
			"--token="+strings.TrimSpace(token),
			"--hear="+strings.Join(channels, ","), "--say=room."+name,
			fmt.Sprintf("--every=%d", talkEvery.Milliseconds())))
	}
	for _, a := range all {
		testkit.Eventually(s.t, a.Name+" is connected", a.Connected)
	}
	return all
}

// decide stores a weight, a pin and a join token in the cluster. It returns the facts that
// the cluster must preserve from then on.
func (s *site) decide(binary, node, weight string, a *harness.SDKApp) []fact {
	s.t.Helper()
	s.ask(binary, "node", "weight", node, weight)
	s.ask(binary, "ring", "pin", "demo", "pinned-to-"+node, node)
	token := s.ask(binary, "token", "join", "--uses=0", "--ttl=24h")
	_, token, _ = strings.Cut(token, "hwj_")
	token, _, _ = strings.Cut(token, "_")
	session := a.Sessions[0]
	story := s.ask(binary, "session", "autopsy", "demo", session)
	_, entries, _ := strings.Cut(story[strings.Index(story, "\nTIME ")+1:], "\n")
	opened := strings.Fields(entries)[0] // the time of the first entry
	return []fact{
		{"node ls", []string{node, " " + weight + " "}},
		{"ring show", []string{"demo/pinned-to-" + node}},
		{"token ls", []string{token}},
		{"session ls --tenant=demo -o json", []string{session}},
		{"session get demo " + session, []string{a.Name, a.Channel}},
		{"session autopsy demo " + session, []string{opened}},
		{"session audit", []string{"exact   yes"}},
		{"cluster status", []string{"3 active"}},
		{"raft servers", []string{"node-1", "node-2", "node-3"}},
		{"explain channel demo " + a.Channel, []string{"HW_hw_all"}},
	}
}

// check runs each fact's command with the given binary until the output contains the
// expected strings.
func (s *site) check(binary string, all []fact) {
	s.t.Helper()
	for _, r := range all {
		answer := ""
		if !testkit.Poll(func() bool {
			answer = s.ask(binary, strings.Fields(r.question)...)
			return !slices.ContainsFunc(r.want, func(want string) bool { return !strings.Contains(answer, want) })
		}) {
			s.t.Errorf("hawser %s: want %q in\n%s", r.question, r.want, answer)
		}
	}
}

// startTalk has the applications and the press publish, and waits until all applications hear each other.
func (s *site) startTalk(apps []*harness.SDKApp) (press *harness.Publisher) {
	s.t.Helper()
	press = harness.StartPublisher(s.t, s.nats(), []string{pressRoom}, talkEvery)
	for _, a := range apps {
		if _, err := a.Input.Write([]byte("\n")); err != nil {
			s.t.Fatal(err)
		}
	}
	awaitTalk(s.t, apps)
	return press
}

// awaitTalk waits until every application has received new publications from every
// application.
func awaitTalk(t *testing.T, apps []*harness.SDKApp) {
	t.Helper()
	for _, speaker := range apps {
		floor := speaker.Least(speaker.Channel) + 3
		for _, a := range apps {
			testkit.Within(t, harness.DrainTime, a.Name+" hears "+speaker.Name, func() bool {
				return a.Least(speaker.Channel) >= floor
			})
		}
	}
}

// finishTalk stops the applications from publishing and checks the publications that they
// received.
func finishTalk(t *testing.T, apps []*harness.SDKApp, press *harness.Publisher) {
	t.Helper()
	heard, refused := press.Published(), 0
	for _, speaker := range apps {
		_ = speaker.Input.Close()
		testkit.Within(t, harness.DrainTime, speaker.Name+" is silent", func() bool {
			return speaker.LastPublished() > 0
		})
		heard += speaker.LastPublished()
		refused += len(speaker.Refusals())
	}
	for _, a := range apps {
		for _, speaker := range apps {
			testkit.Within(t, harness.DrainTime, a.Name+" hears the last of "+speaker.Name, func() bool {
				return a.Least(speaker.Channel) >= speaker.LastPublished()
			})
			a.IgnoreMissing(speaker.Channel, speaker.Refusals())
		}
		testkit.Within(t, harness.DrainTime, a.Name+" hears the last of the press", func() bool {
			return a.Least(pressRoom) >= press.Published()
		})
		a.Check()
	}
	t.Logf("%d clients heard %d publications each; %d were refused", 2*len(apps), heard, refused)
}
