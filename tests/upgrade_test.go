package tests

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// site is three nodes as users of the release have set them up: its own
// hawser-cluster.yml, certificates, secrets and tokens, and NATS inside.
type site struct {
	t       *testing.T
	dir     string   // stands for /etc/hawser
	config  string   // hawser.yml
	environ []string // of operators
	web     *http.Client
	token   string // of an operator
	nodes   []*machine
}

// machine is one of them. It keeps its data and addresses when its program changes.
type machine struct {
	*harness.Process
	id                             string
	edge, admin, peer, nats, route string // host:port
	dir                            string
	environ                        []string // its node.env
	flags                          []string // in addition to those of launch
}

// newSite sets up three machines with the program of the release.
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
		n := &machine{id: fmt.Sprintf("node-%d", i+1), edge: at[0], admin: at[1], peer: at[2], nats: at[3], route: at[4], dir: t.TempDir()}
		host, _, err := net.SplitHostPort(n.admin)
		if err != nil {
			t.Fatal(err)
		}
		s.run(old, "cert", "node", tls, n.id, "--host", host)
		n.environ = []string{"HAWSER_NODE_ID=" + n.id, "HAWSER_CLUSTER_ADVERTISE=" + n.peer, "HAWSER_CLUSTER_ADMIN_URL=https://" + n.admin,
			"HAWSER_CLUSTER_PUBLIC_URL=ws://" + n.edge, "HAWSER_CLUSTER_ZONE=a"}
		routes, joins = append(routes, "nats://"+n.route), append(joins, "https://"+n.admin)
		s.nodes = append(s.nodes, n)
	}
	operator := strings.Fields(s.run(old, "token", "admin", "ops", "--role", "admin")) // token T admin.tokens ENTRY
	s.token = operator[1]
	text := harness.MustRead(t, filepath.Join(tree, "deploy", "hawser-cluster.yml"))
	s.config = strings.NewReplacer("/etc/hawser/secrets", s.dir, "/etc/hawser", s.dir, "ops:admin:"+strings.Repeat("0", 64), operator[3],
		"live.>", "fire.>", "publish: refuse", "publish: token\n    publish_to: channel",
		"nats://10.0.0.1:6222, nats://10.0.0.2:6222, nats://10.0.0.3:6222", strings.Join(routes, ", "),
		"https://10.0.0.1:8090, https://10.0.0.2:8090, https://10.0.0.3:8090", strings.Join(joins, ", ")).Replace(text)
	s.environ = []string{"HAWSER_ADMIN=" + strings.Join(joins, ","), "HAWSER_ADMIN_TOKEN=" + s.token}
	s.web = trusting(t, filepath.Join(tls, "ca.crt"))
	return s
}

// trusting is web for servers with a certificate of an authority.
func trusting(t *testing.T, file string) *http.Client {
	t.Helper()
	text := harness.MustRead(t, file)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		t.Fatalf("no certificate in %s", file)
	}
	return &http.Client{Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}
}

// run runs a command of a build, which has to succeed.
func (s *site) run(binary string, args ...string) string {
	s.t.Helper()
	stdout, stderr, code := harness.RunBinary(s.t, binary, s.environ, args...)
	if code != 0 {
		s.t.Fatalf("hawser %s: exit code %d: %s%s", strings.Join(args, " "), code, stdout, stderr)
	}
	return stdout
}

// launch runs a node with a build, on the data that it has.
func (s *site) launch(n *machine, binary string) {
	s.t.Helper()
	config := strings.ReplaceAll(s.config, "/tls/node.", "/tls/"+n.id+".")
	n.Process = harness.Launch(s.t, harness.Setup{Binary: binary, Config: config, DataDir: n.dir, Environ: n.environ, Errors: []string{"nats server", "nats error"},
		Args: append([]string{"--edge.listen=" + n.edge, "--admin.listen=" + n.admin, "--cluster.listen=" + n.peer, "--nats.listen=" + n.nats,
			"--nats.cluster_listen=" + n.route, "--cluster.move_within=1m", "--node.drain_timeout=2m"}, n.flags...)})
	process := n.Process
	s.t.Cleanup(func() { // before the process's own, which would drain it
		if !process.Gone() {
			process.Kill()
		}
	})
}

// await waits until nodes are ready and active.
func (s *site) await(nodes ...*machine) {
	s.t.Helper()
	for _, n := range nodes {
		n.AwaitServing()
		testkit.Within(s.t, harness.DrainTime, n.id+" is ready", func() bool { return n.Gone() || s.status(n, "/readyz") == http.StatusOK })
		testkit.Within(s.t, harness.DrainTime, n.id+" is active", func() bool {
			got, err := s.client().Node(s.t.Context(), n.id)
			return n.Gone() || err == nil && got.State == "active"
		})
		if n.Gone() {
			s.t.Fatalf("%s ended with %d", n.id, n.Code)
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

// client calls the cluster as the present command does.
func (s *site) client() *adminclient.Client {
	s.t.Helper()
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "https://"+n.admin)
	}
	return harness.NewAdmin(s.t, adminclient.Config{URLs: urls, HTTP: s.web, Token: s.token, Attempts: 20})
}

// ask is run for questions to the cluster.
func (s *site) ask(binary string, args ...string) string {
	s.t.Helper()
	return s.run(binary, append(args, "--ca="+filepath.Join(s.dir, "tls", "ca.crt"))...)
}

// replace runs a node with another build, as the runbook says.
func (s *site) replace(n *machine, operator, binary string) {
	s.t.Helper()
	began := time.Now()
	s.ask(operator, "node", "drain", n.id, "--wait", "--timeout=1m")
	drained := time.Now()
	n.Signal(syscall.SIGTERM)
	testkit.Within(s.t, harness.DrainTime, n.id+" exits", n.Gone)
	if n.Exit() != 0 {
		s.t.Errorf("%s: exit code %d after TERM, want 0", n.id, n.Code)
	}
	stopped := time.Now()
	s.launch(n, binary)
	s.await(n)
	s.t.Logf("%s was drained in %v, stopped in %v, and active again in %v", n.id, drained.Sub(began).Round(time.Millisecond),
		stopped.Sub(drained).Round(time.Millisecond), time.Since(stopped).Round(time.Millisecond))
}

// fact is something that the cluster has to keep: a command, and what stands in
// its answer.
type fact struct {
	question string
	want     []string
}

// TestUpgrade: three nodes of the release become the present version one by one,
// and go back, while applications on both SDKs, of the release and of now,
// publish and listen. None of them notices, and each version reads what the other
// one has written. The commands of both manage the nodes of both. If the release
// has the HTTP API and webhooks, a backend uses them throughout.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	harness.ForEachRelease(t, checkUpgrade)
}

func checkUpgrade(t *testing.T, release *harness.Release) {
	tree, old := release.Build(t)
	present := harness.HawserBinary(t)
	s := newSite(t, tree, old)
	var backend *siteBackend
	channels, checkBlocks := []string{pressRoom}, func() {}
	if release.HasBackend {
		backend = s.addBackend(old)
		channels, checkBlocks = append(channels, httpRoom), backend.blockAndCheck
	}
	for _, n := range s.nodes {
		s.launch(n, old)
	}
	s.await(s.nodes...)
	if backend != nil {
		backend.awaitWebhook()
	}
	apps := s.apps(tree, channels)
	if backend != nil {
		backend.startPublishing()
	}
	checkBlocks()
	press := harness.StartPublisher(t, s.nats(), []string{pressRoom}, talkEvery)
	for _, a := range apps {
		if _, err := a.Input.Write([]byte("\n")); err != nil {
			t.Fatal(err)
		}
	}
	awaitTalk(t, apps)
	kept := s.decide(old, "node-1", "150", apps[0])
	s.check(present, kept)
	for i, n := range s.nodes {
		s.replace(n, []string{old, present}[i%2], present)
		awaitTalk(t, apps)
		checkBlocks()
	}
	s.check(old, kept)
	kept = append(kept, s.decide(present, "node-2", "80", apps[1])...)
	for i, n := range s.nodes {
		s.replace(n, []string{present, old}[i%2], old)
		awaitTalk(t, apps)
		checkBlocks()
	}
	s.check(present, kept)
	press.Stop()
	if backend != nil {
		backend.finish(apps)
	}
	finishTalk(t, apps, press)
}

// pressRoom is the channel that an application without an SDK publishes to.
const pressRoom = "room.press"

// talkEvery is the time between two publications of one application.
const talkEvery = 200 * time.Millisecond

// nats are the URLs for applications.
func (s *site) nats() string {
	s.t.Helper()
	secret := harness.MustRead(s.t, filepath.Join(s.dir, "nats.secret"))
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "nats://hawser:"+strings.TrimSpace(secret)+"@"+n.nats)
	}
	return strings.Join(urls, ",")
}

// apps starts an application on each SDK of each version. They subscribe to channels
// and to each other's.
func (s *site) apps(tree string, channels []string) (all []*harness.SDKApp) {
	s.t.Helper()
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "ws://"+n.edge+"/ws/demo")
	}
	commands := harness.AppCommands(s.t, tree)
	names := slices.Sorted(maps.Keys(commands))
	for _, name := range names {
		channels = append(channels, "room."+name)
	}
	for _, name := range names {
		token := s.run(harness.HawserBinary(s.t), "token", "gen", "--secret-file="+filepath.Join(s.dir, "hmac.secret"),
			"--tenant=demo", "--user="+name, "--sub=room.*", "--pub=room.*")
		all = append(all, harness.StartApp(s.t, name, commands[name], "--urls="+strings.Join(urls, ","), "--token="+strings.TrimSpace(token),
			"--hear="+strings.Join(channels, ","), "--say=room."+name, fmt.Sprintf("--every=%d", talkEvery.Milliseconds())))
	}
	for _, a := range all {
		testkit.Eventually(s.t, a.Name+" is connected", a.Connected)
	}
	return all
}

// decide has the cluster keep a weight, a pin and a join token, and returns the
// questions that it has to answer from now on.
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

// check asks with a build until each answer has what it should.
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

// awaitTalk waits until all applications hear of what each publishes now.
func awaitTalk(t *testing.T, apps []*harness.SDKApp) {
	t.Helper()
	for _, speaker := range apps {
		floor := speaker.Least(speaker.Channel) + 3
		for _, a := range apps {
			testkit.Within(t, harness.DrainTime, a.Name+" hears "+speaker.Name, func() bool { return a.Least(speaker.Channel) >= floor })
		}
	}
}

// finishTalk has all applications say their last, and judges what they heard.
func finishTalk(t *testing.T, apps []*harness.SDKApp, press *harness.Publisher) {
	t.Helper()
	heard, refused := press.Published(), 0
	for _, speaker := range apps {
		_ = speaker.Input.Close()
		testkit.Within(t, harness.DrainTime, speaker.Name+" is silent", func() bool { return speaker.LastPublished() > 0 })
		heard += speaker.LastPublished()
		refused += len(speaker.Refusals())
	}
	for _, a := range apps {
		for _, speaker := range apps {
			testkit.Within(t, harness.DrainTime, a.Name+" hears the last of "+speaker.Name, func() bool { return a.Least(speaker.Channel) >= speaker.LastPublished() })
			a.IgnoreMissing(speaker.Channel, speaker.Refusals())
		}
		testkit.Within(t, harness.DrainTime, a.Name+" hears the last of the press", func() bool { return a.Least(pressRoom) >= press.Published() })
		a.Check()
	}
	t.Logf("%d clients heard %d publications each; %d were refused", 2*len(apps), heard, refused)
}
