//go:build slow

package operate

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/peer"
	"hawser/edge/node/resumesecret"
	"hawser/edge/node/setup"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	setupPublication = `{"tenant":"demo","channel":"room.1","data":{"text":"before the cluster"}}`
	setupHistory     = `{"tenant":"demo","channel":"room.1"}`
)

// TestInitAndJoin follows one cluster from its first command to the loss of its first node. Each
// step needs the earlier steps.
func TestInitAndJoin(t *testing.T) {
	n1, n2, n3 := newSetupMachine(t, "n1"), newSetupMachine(t, "n2"), newSetupMachine(t, "n3")
	stdout, stderr, code := n1.setUp(t, "init", "--set", "edge.origins=https://app.example.org")
	if code != 0 || !strings.Contains(stdout, "hawser serve --config "+n1.path("hawser.yml")) {
		t.Fatalf("init: exit code %d: %s%s", code, stdout, stderr)
	}
	in := parseJoinLine(t, stdout)
	n1.serve()
	key := n1.read("secrets/api.key")
	n1.callAPI(key, "publish", setupPublication)

	t.Run("refusals", func(t *testing.T) { testJoinRefusals(t, n1, in) })
	if got := n1.describeCluster(); got != "n1 uses=2" {
		t.Fatalf("after the refused joins, the cluster has %q", got)
	}

	// The operator interrupts a join after the node has registered, and then repeats it.
	ctx, interrupt := context.WithCancelCause(t.Context())
	options, errInterrupted := n2.options(), errors.New("interrupted")
	options.Service = interruptedService{n2, func() {
		testkit.Eventually(t, "n2 has used the token", func() bool { return n1.describeCluster() == "n1 n2 uses=1" })
		interrupt(errInterrupted)
	}}
	if _, err := setup.Join(ctx, options, in); err == nil || err.Error() != errInterrupted.Error() {
		t.Fatalf("interrupted join: got %v", err)
	}
	n2.wantNoFiles(t)
	if got := n1.describeCluster(); got != "n1 uses=2" {
		t.Fatalf("after the interrupted join, the cluster has %q", got)
	}
	if _, err := setup.Join(t.Context(), n2.options(), in); err != nil {
		t.Fatal(err)
	}

	// The third machine uses the command, and contacts a node that is not the leader.
	if _, stderr, code := n3.setUp(t, "join", n2.address, in.Token.String()); code != 0 {
		t.Fatalf("join: exit code %d: %s", code, stderr)
	}
	n3.serve()
	if got := n3.describeCluster(); got != "n1 n2 n3" {
		t.Fatalf("the cluster has %q", got)
	}
	for _, name := range []string{
		"hawser.yml", "secrets/hmac.secret", "secrets/resume.secret", "secrets/nats.secret", "secrets/api.key",
	} {
		if n3.read(name) != n1.read(name) {
			t.Errorf("%s differs between the nodes", name)
		}
	}
	if env := n3.read("node.env"); !strings.Contains(env, "HAWSER_EDGE_ORIGINS=https://app.example.org") {
		t.Errorf("a setting of the first node was not passed on:\n%s", env)
	}
	wantJoinRefusal(t, newSetupMachine(t, "n4"), "has already been used", in.URL, in.Token.String())
	audit := n1.read("data/audit.jsonl")
	if !strings.Contains(audit, `"enroll"`) || strings.Contains(audit+n1.log(), in.Token.Secret) {
		t.Error("the audit log must record enrollments, and no log may contain the token")
	}

	environ := strings.Fields(strings.ReplaceAll(n2.run("cluster", "env"), "export ", ""))
	testkit.Within(t, harness.DrainTime, "the cluster tolerates a failure", func() bool {
		stdout, _, _ := harness.Run(t, environ, "cluster", "status")
		return strings.Contains(strings.Join(strings.Fields(stdout), " "), "failure tolerance 1 node")
	})

	// Without the first node, a node whose certificate has expired can still start.
	_ = n3.Stop(t.Context())
	n1.kill()
	ageCertificate(t, n3, -24*time.Hour)
	n3.serve()
	if !strings.Contains(n3.get("/metrics"), "hawser_node_certificate_renewals_total 1\n") {
		t.Error("the renewal was not counted")
	}
	if history := n3.callAPI(key, "history", setupHistory); !strings.Contains(history, "before the cluster") {
		t.Errorf("the history is %s", history)
	}

	// A running node renews its certificate too, and the remaining nodes can admit a machine.
	ageCertificate(t, n2, 24*time.Hour)
	testkit.Eventually(t, "n2 serves a new certificate", func() bool {
		return strings.Contains(n2.get("/metrics"), "hawser_node_certificate_renewals_total 1\n")
	})
	testkit.Eventually(t, "n1 is down", func() bool { return strings.Contains(n3.run("node", "ls"), " down ") })
	n3.run("config", "apply", n3.path("hawser.yml"))
	later, n4 := parseJoinLine(t, n3.run("token", "join")), newSetupMachine(t, "n4")
	if _, stderr, code := n4.setUp(t, "join", later.URL, later.Token.String()); code != 0 {
		t.Fatalf("join without the first node: exit code %d: %s", code, stderr)
	}

	// The settings are stored now, so the new machine needs none in its files.
	files := n4.read("hawser.yml") + n4.read("node.env")
	if strings.Contains(files, "hmac_secret") || strings.Contains(files, "ORIGINS") {
		t.Errorf("the new machine has shared settings:\n%s", files)
	}
	n4.serve()
	if history := n4.callAPI(key, "history", setupHistory); !strings.Contains(history, "before the cluster") {
		t.Errorf("the history on the new machine is %s", history)
	}
	n2.run("token", "check", strings.TrimSpace(n4.run("token", "gen", "--tenant=demo", "--user=ann")))

	// An autoscaling group gives the address and the name of a client node that has left to new machines.
	old := n4
	for _, next := range []struct {
		name         string
		keepsAddress bool
		want         string
	}{{"n4", false, "n1 n2 n3 n4"}, {"n5", true, "n1 n2 n3 n5"}} {
		_ = old.Stop(t.Context())
		testkit.Eventually(t, "the client node has left", func() bool { return strings.Contains(n3.run("node", "ls"), " left ") })
		in, m := parseJoinLine(t, n3.run("token", "join")), newSetupMachine(t, next.name)
		if next.keepsAddress {
			m.address = old.address
		}
		if _, stderr, code := m.setUp(t, "join", in.URL, in.Token.String()); code != 0 {
			t.Fatalf("join of %s in place of a node that has left: exit code %d: %s", next.name, code, stderr)
		}
		m.serve()
		if got := n3.describeCluster(); !strings.HasPrefix(got, next.want) {
			t.Fatalf("the cluster has %q, want %q", got, next.want)
		}
		old = m
	}
}

// interruptedService calls a function after the node has been started.
type interruptedService struct {
	*setupMachine
	started func()
}

func (s interruptedService) Start(ctx context.Context) error {
	err := s.setupMachine.Start(ctx)
	s.started()
	return err
}

// ageCertificate replaces a node's certificate with one that expires after the given time.
func ageCertificate(t *testing.T, m *setupMachine, left time.Duration) {
	t.Helper()
	ca, _, err := m.tlsDir().Load()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := ca.RenewNode(peer.Identity{Cluster: "hawser", Node: m.name}, nil, []byte(m.read("data/tls/node.key")),
		time.Now().Add(-48*time.Hour), 48*time.Hour+left)
	if err == nil {
		err = os.WriteFile(m.tlsDir().NodeCert(), cert, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func wantJoinRefusal(t *testing.T, m *setupMachine, want string, args ...string) {
	t.Helper()
	if _, stderr, code := m.setUp(t, "join", args...); code == 0 || !strings.Contains(stderr, want) {
		t.Errorf("got exit code %d and %q, want a refusal that mentions %q", code, stderr, want)
	}
	m.wantNoFiles(t)
}

func testJoinRefusals(t *testing.T, first *setupMachine, in setup.Invitation) {
	m, token := newSetupMachine(t, "new"), in.Token.String()
	foreign := in.Token
	foreign.Pin = authority.Pin{1}
	brief := parseJoinLine(t, first.run("token", "join", "--ttl", "1s"))
	testkit.Eventually(t, "the token has expired", func() bool { return time.Since(brief.Token.Expires) > time.Second })

	wantJoinRefusal(t, m, "checksum does not match", in.URL, strings.Replace(token, "hwj_j", "hwj_i", 1))
	wantJoinRefusal(t, m, "different certificate authority", in.URL, foreign.String())
	wantJoinRefusal(t, m, "the token expired at", in.URL, brief.Token.String())
	wantJoinRefusal(t, m, "already has a node named n1", in.URL, token, "--name", "n1")
	wantJoinRefusal(t, m, "node n1 already has the address", in.URL, token, "--address", first.address)
	wantJoinRefusal(t, m, "the connection was refused", testkit.RefusingAddress(t), token)
	wantJoinRefusal(t, m, "does not use TLS", first.address+":8060", token)
	wantJoinRefusal(t, m, "node n1 cannot reach this machine at "+m.address+":8071 (cluster.listen)", in.URL, token,
		"--set", "cluster.advertise="+m.address+":8071")
	wantJoinRefusal(t, m, "no such file", in.URL, token, "--set", "auth.hmac_previous_file=absent")

	busy, err := net.Listen("tcp", m.address+":6222")
	if err != nil {
		t.Fatal(err)
	}
	wantJoinRefusal(t, m, m.address+":6222 is already in use", in.URL, token)
	busy.Close()

	options := m.options()
	options.Version = "v9.9.9"
	if _, err := setup.Join(t.Context(), options, in); err == nil ||
		!strings.Contains(err.Error(), "this machine has hawser version v9.9.9, but the cluster runs") {
		t.Errorf("another version: got %v", err)
	}
	m.wantNoFiles(t)

	before := first.read("node.env")
	for _, args := range [][]string{{"init"}, {"join", in.URL, token}} {
		_, stderr, code := first.setUp(t, args[0], args[1:]...)
		if code == 0 || !strings.Contains(stderr, "already set up as node n1") || first.read("node.env") != before {
			t.Errorf("%s on a node: exit code %d: %s", args[0], code, stderr)
		}
	}
}

// TestInitKeepsSingleNode turns a running node with the starter configuration into a cluster, and
// then restores a backup there.
func TestInitKeepsSingleNode(t *testing.T) {
	old, second := newSetupMachine(t, "old"), newSetupMachine(t, "second")
	if err := os.Mkdir(old.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	old.run("config", "starter", "--out", old.path("hawser.yml"))
	env := "HAWSER_NODE_ID=old\n"
	for key, port := range map[string]string{
		"EDGE":         "8080",
		"ADMIN":        "8090",
		"CLUSTER":      "8071",
		"NATS":         "4222",
		"APPLICATIONS": "8060",
	} {
		env += "HAWSER_" + key + "_LISTEN=" + old.address + ":" + port + "\n"
	}
	if err := os.WriteFile(old.path("node.env"), []byte(env), 0o600); err != nil {
		t.Fatal(err)
	}
	old.serve()
	key, before := old.read("api-key"), old.read("hawser.yml")
	old.callAPI(key, "publish", setupPublication)
	generated := old.read("hawser-data/" + resumesecret.FileName)

	_, stderr, code := old.setUp(t, "init")
	if code == 0 || !strings.Contains(stderr, "stop it first") || old.read("node.env") != strings.TrimSpace(env) {
		t.Fatalf("init without a service beside the running node: exit code %d: %s", code, stderr)
	}
	options := old.options()
	// The peer address changes, as it does on a real machine.
	options.Name, options.Settings = "", map[string]string{"cluster.listen": old.address + ":8070"}
	r, err := setup.Init(t.Context(), options, api.CreateToken{Voter: true})
	if err != nil {
		t.Fatal(err)
	}
	if r.Name != "old" || !strings.HasPrefix(old.read("hawser.yml"), before+"\nadmin:\n  tokens:") {
		t.Errorf("the name has changed, or the configuration has more than a new admin token: %+v", r)
	}
	if _, err := setup.Join(t.Context(), second.options(),
		parseJoinLine(t, "\n  hawser cluster join "+r.AdminURL+" "+r.JoinToken)); err != nil {
		t.Fatal(err)
	}
	if history := second.callAPI(key, "history", setupHistory); !strings.Contains(history, "before the cluster") {
		t.Errorf("the history is %s", history)
	}
	if second.read("secret") != old.read("secret") {
		t.Error("the secret for client tokens was not passed on")
	}
	if second.read("secrets/resume.secret") != generated {
		t.Error("the cluster does not use the generated resume secret, so the clients have lost their sessions")
	}
	restoreLostCluster(t, second)
}

// TestSetUpAgain finishes an init that was killed, creates a new cluster from that node's saved
// files, and adds a removed node back to the new cluster.
func TestSetUpAgain(t *testing.T) {
	lost, first, second := newSetupMachine(t, "lost"), newSetupMachine(t, "first"), newSetupMachine(t, "second")
	options := lost.options()
	options.Service = interruptedService{lost, func() {
		testkit.Eventually(t, "the node is ready", func() bool { return strings.Contains(lost.get("/readyz"), `"ok"`) })
		runtime.Goexit() // like SIGKILL, this skips the cleanup
	}}
	var killed sync.WaitGroup
	killed.Go(func() { _, _ = setup.Init(t.Context(), options, api.CreateToken{}) })
	killed.Wait()
	lost.kill()
	stdout, stderr, code := lost.setUp(t, "init")
	if code != 0 || !strings.Contains(stderr, "Finishing the setup") {
		t.Fatalf("init after a killed init: exit code %d: %s", code, stderr)
	}
	lostPin, secret := parseJoinLine(t, stdout).Token.Pin, lost.read("secrets/hmac.secret")

	if err := errors.Join(os.CopyFS(first.dir, os.DirFS(lost.dir)), os.RemoveAll(first.path("data")),
		os.CopyFS(string(first.tlsDir()), os.DirFS(string(lost.tlsDir()))),
		os.Rename(lost.dir, lost.dir+".away")); err != nil {
		t.Fatal(err)
	}
	r, err := setup.Init(t.Context(), first.options(), api.CreateToken{Voter: true})
	if err != nil {
		t.Fatal(err)
	}
	in := parseJoinLine(t, "\n  hawser cluster join "+r.AdminURL+" "+r.JoinToken)
	if in.Token.Pin != lostPin || first.read("secrets/hmac.secret") != secret {
		t.Error("the saved CA or the saved secret was not kept")
	}
	if err := os.Rename(lost.dir+".away", lost.dir); err != nil {
		t.Fatal(err)
	}
	if _, err := setup.Join(t.Context(), lost.options(), in); err == nil ||
		!strings.Contains(err.Error(), "does not belong to the cluster") {
		t.Errorf("join with the data of the lost cluster: got %v", err)
	}

	if _, err := setup.Join(t.Context(), second.options(), in); err != nil {
		t.Fatal(err)
	}
	environ := []string{"HAWSER_CONFIG=" + second.path("hawser.yml")}
	testkit.Within(t, harness.DrainTime, "the first node is removed", func() bool {
		_, _, code := harness.Run(t, environ, "node", "remove", "--force", "first")
		return code == 0 || second.describeCluster() == "second"
	})
	first.kill()
	// The token in the first line of the output is the one for the join command.
	token := strings.Fields(second.run("token", "join"))[1]
	options = first.options()
	options.Name, options.Address = "", ""
	if _, err := setup.Join(t.Context(), options,
		parseJoinLine(t, "\n  hawser cluster join "+second.url()+" "+token)); err != nil {
		t.Fatal(err)
	}
	if got := first.describeCluster(); got != "first second" {
		t.Errorf("the cluster has %q", got)
	}
}
