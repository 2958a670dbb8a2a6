//go:build slow

package operate

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// natsGuide is a cluster from "hawser cluster init" on which the blocks of apps/nats.md run.
type natsGuide struct {
	t        *testing.T
	page     string
	workDir  string
	machines []*setupMachine
}

// TestNATSGuide follows the guide, and then uses its key and a dashboard's key on different nodes.
func TestNATSGuide(t *testing.T) {
	g := &natsGuide{t: t, workDir: t.TempDir()}
	g.page = harness.MustRead(t, harness.FromRoot("deploy/manual/apps/nats.md"))
	for _, name := range []string{"n1", "n2", "n3"} {
		g.machines = append(g.machines, newSetupMachine(t, name))
	}
	n1, n2, n3 := g.machines[0], g.machines[1], g.machines[2]
	program := g.buildConsumer()
	in := parseJoinLine(t, g.shell("hawser cluster init"))
	n1.serve()
	for _, m := range g.machines[1:] {
		if _, stderr, code := m.setUp(t, "join", in.URL, in.Token.String()); code != 0 {
			t.Fatal(stderr)
		}
		m.serve()
	}
	testkit.Eventually(t, "all nodes are active", func() bool {
		return strings.Count(n1.run("node", "ls"), "active") == 3
	})
	orders := g.addKey(g.block("token app"))
	dashboardKey := g.addKey("hawser token app dashboard --tenant demo --scope read")
	if g.lastUse(n1, "orders") != nil {
		t.Error("a new key has been used")
	}

	// The first event appears twice, as it does for a consumer whose acknowledgment was lost.
	own := harness.StartNATS(t)
	js, err := harness.ConnectApp(t, own.URL()).JetStream(nats.MaxWait(testkit.Patience))
	g.must(err)
	_, err = js.AddStream(&nats.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.>"}})
	g.must(err)
	event := g.block(`"users":`)
	last := `{"id":"last","users":["not*valid","ann","bob"],"text":"Delivered"}`
	for _, text := range []string{event, event, "not JSON", last} {
		_, err := js.Publish("orders.changed", []byte(text))
		g.must(err)
	}
	consumer := exec.CommandContext(t.Context(), program)
	consumer.Dir, consumer.Stderr = g.workDir, t.Output()
	consumer.Env = []string{"HAWSER_API_KEY=" + orders, "NATS_URL=" + own.URL()}
	g.must(os.WriteFile(filepath.Join(g.workDir, "ca.crt"), []byte(n1.read("data/tls/ca.crt")), 0o600))
	harness.Tie(consumer)
	g.must(consumer.Start())
	t.Cleanup(func() { _ = consumer.Wait() })

	dashboard, err := g.connect(n2, dashboardKey)
	g.must(err)
	history := func(user string) string {
		return harness.Request(t, dashboard, "hw.app.demo.history", `{"channel":"user:`+user+`"}`)
	}
	if !testkit.PollFor(harness.DrainTime, func() bool { return strings.Contains(history("bob"), "Delivered") }) {
		t.Fatalf("the last event has not arrived: %s", history("bob"))
	}
	for subject, body := range map[string]string{
		"hw.app.demo.purge":     `{"channel":"user:ann"}`,
		"hw.app.demo.block":     `{"user":"ann","for_ms":60000}`,
		"hw.app.demo.batch":     `{"commands":[{"block":{"user":"ann","for_ms":60000}}]}`,
		"hw.app.demo.publish":   `{"channel":"user:ann","data":{"text":"forged"}}`,
		"hw.pub.demo.user:ann":  `{"text":"forged"}`,
		"hw.fire.demo.user:ann": `{"text":"forged"}`,
	} {
		if got := harness.Request(t, dashboard, subject, body); !strings.Contains(got, `"code":403`) {
			t.Errorf("the dashboard's request to %s: got %s", subject, got)
		}
	}
	for _, user := range []string{"ann", "bob"} {
		if got := history(user); strings.Count(got, `"text"`) != 2 || !strings.Contains(got, "shipped") {
			t.Errorf("%s must have each event once: %s", user, got)
		}
	}

	n2.callAPI(n2.read("secrets/api.key"), "blocked", `{"tenant":"demo"}`)
	for _, name := range []string{"orders", "dashboard", "backend"} {
		if g.lastUse(n3, name) == nil {
			t.Errorf("the use of the key %s is not shown", name)
		}
	}
	usedKey := regexp.MustCompile(`demo +orders +publish +applications +\d`)
	if got := g.shell(g.block("token keys")); !usedKey.MatchString(got) {
		t.Errorf("the list of keys:\n%s", got)
	}

	g.applyEdit(`"dashboard:demo:read:`, `"dashboard:demo:users:`)
	testkit.Eventually(t, "the changed key is disconnected", dashboard.IsClosed)
	publisher, err := g.connect(n3, orders)
	g.must(err)
	g.applyEdit(`"orders:[^"]*", `, "")
	testkit.Eventually(t, "the removed key is disconnected", publisher.IsClosed)
	if _, err := g.connect(n3, orders); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("a login with the removed key: got %v", err)
	}
}

func (g *natsGuide) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// block returns the first code block that contains a text.
func (g *natsGuide) block(marker string) string {
	g.t.Helper()
	for _, m := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(g.page, -1) {
		if strings.Contains(m[1], marker) {
			return m[1]
		}
	}
	g.t.Fatalf("no block contains %q", marker)
	return ""
}

// shell runs commands on the first machine.
func (g *natsGuide) shell(script string) string {
	g.t.Helper()
	output, err := g.machines[0].runManualStep(g.workDir, "export HAWSER_CONFIG=/etc/hawser/hawser.yml\n"+script)
	if err != nil {
		g.t.Fatalf("%s: %v:\n%s", script, err, output)
	}
	return output
}

func (g *natsGuide) buildConsumer() (program string) {
	source := g.block("package main")
	for i, m := range g.machines {
		source = strings.ReplaceAll(source, fmt.Sprintf("10.0.0.%d", i+1), m.address)
	}
	source = strings.ReplaceAll(source, "nats.MaxReconnects(-1)", "nats.MaxReconnects(-1), nats.Timeout(time.Minute)")
	file, program := filepath.Join(g.workDir, "main.go"), filepath.Join(g.workDir, "consumer")
	g.must(os.WriteFile(file, []byte(source), 0o600))
	g.must(testkit.Program{Main: file}.Build(program))
	return program
}

// addKey runs a command that prints a key and its entry, and applies the entry.
func (g *natsGuide) addKey(command string) (key string) {
	printed := strings.Fields(g.shell(command))
	g.applyEdit(`keys: \[`, fmt.Sprintf("keys: [%q, ", printed[3]))
	return printed[1]
}

// applyEdit replaces a pattern in the first machine's configuration file, and applies the file.
func (g *natsGuide) applyEdit(pattern, replacement string) {
	m := g.machines[0]
	text := regexp.MustCompile(pattern).ReplaceAllLiteralString(m.read("hawser.yml"), replacement)
	g.must(os.WriteFile(m.path("hawser.yml"), []byte(text+"\n"), 0o600))
	g.shell(g.block("config apply"))
}

func (g *natsGuide) connect(m *setupMachine, key string) (*nats.Conn, error) {
	nc, err := nats.Connect("tls://"+m.address+":4222", nats.RootCAs(filepath.Join(g.workDir, "ca.crt")),
		nats.UserInfo("demo", key), nats.CustomInboxPrefix("orders.inbox"), nats.NoReconnect(),
		nats.Timeout(testkit.Patience), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err == nil {
		g.t.Cleanup(nc.Close)
	}
	return nc, err
}

func (g *natsGuide) lastUse(m *setupMachine, name string) *time.Time {
	g.t.Helper()
	var list api.APIKeys
	testkit.Eventually(g.t, "all nodes report the use of keys", func() bool {
		list = api.APIKeys{}
		g.must(json.Unmarshal([]byte(m.run("token", "keys", "-o", "json")), &list))
		return len(list.Unanswered) == 0
	})
	for _, k := range list.Keys {
		if k.Name == name {
			return k.LastUsed
		}
	}
	g.t.Fatalf("the key %s is not listed: %+v", name, list)
	return nil
}
