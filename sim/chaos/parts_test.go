package chaos

import (
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/driver"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// TestVerbs verifies that this tier implements every verb that the scenario language allows
// for S3.
func TestVerbs(t *testing.T) {
	w := new(world)
	d := driver.New(t.Context(), driver.Config{Tier: w, Scenario: new(scenario.Scenario), Verbs: w.verbs()})
	for _, v := range scenario.Verbs {
		if want := v.In(scenario.S3) && v.As == ""; d.Can(v.Name) != want {
			t.Errorf("%s: can be done %v, want %v", v.Name, !want, want)
		}
	}
}

// TestYAML verifies that a node reads back the intended configuration, including secrets.
func TestYAML(t *testing.T) {
	w := &world{scenario: &scenario.Scenario{Set: map[string]string{"edge.ping_interval": "20s", "channels": `[{pattern: "a.>", subscribe: allow}]`}},
		brokers: make([]*broker, 3)}
	want, err := w.baseConfig(config.Default())
	if err != nil {
		t.Fatal(err)
	}
	want.Cluster.Join, want.NATS.URL = []string{"http://127.0.0.1:1", "http://127.0.0.1:2"}, "nats://127.0.0.1:3"
	file := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(file, yamlOf(want), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := config.Load(config.Sources{Base: config.Default(), File: file})
	if err != nil {
		t.Fatalf("%v\n%s", err, yamlOf(want))
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// TestGreeting verifies that the proxy identifies the sender from the hello message and
// preserves the message for the node.
func TestGreeting(t *testing.T) {
	message, err := proto.Marshal(&clusterv1.PeerHello{Node: "n7", To: "n1", Protocol: "raft"})
	if err != nil {
		t.Fatal(err)
	}
	hello := append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...)
	for _, c := range []struct {
		name, sent, from string
	}{
		{"hello", string(hello), "n7"},
		{"too long", "\xff\xff", ""},
		{"none", "\x00\x02\xff\xff", ""},
		{"cut off", string(hello[:4]), ""},
	} {
		near, far := net.Pipe()
		go func() {
			_, _ = near.Write([]byte(c.sent)) // if the reader stops early, the result check reports it
			near.Close()
		}()
		from, read, err := readHello(far)
		far.Close()
		if from != c.from || (err == nil) != (c.from != "") || c.from != "" && string(read) != c.sent {
			t.Errorf("%s: got %q, %q, %v; want %q", c.name, from, read, err, c.from)
		}
	}
}

func TestFit(t *testing.T) {
	s := parse(t, `
scenario long
clients 1
at 60s~10s crash n1 for 20s
every 30s pause n2 for 2s
heal 200s
length 4m
settle 20s
`)
	fit, err := Fit(s, 60*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	got := []time.Duration{fit.Length, fit.Heal, fit.Settle, fit.Steps[0].At, fit.Steps[0].Jitter, fit.Steps[0].For, fit.Steps[1].Every}
	want := []time.Duration{60 * time.Second, 40 * time.Second, 20 * time.Second, 12 * time.Second, 2 * time.Second, 4 * time.Second, 6 * time.Second}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if s.Steps[0].At != 60*time.Second {
		t.Error("the scenario itself was changed")
	}
	if _, err := Fit(s, 20*time.Second); err == nil {
		t.Error("a minute's recovery fits into 20s: want an error")
	}
}

func TestTail(t *testing.T) {
	var lines []string
	tail := NewTail(func(line []byte) { lines = append(lines, string(line)) })
	for _, part := range []string{"one\ntw", "o\n", strings.Repeat("x", 3*tailBytes), "\nlast\npart"} {
		if n, err := tail.Write([]byte(part)); n != len(part) || err != nil {
			t.Fatalf("write: %d, %v", n, err)
		}
	}
	if len(lines) != 4 || lines[1] != "two" || lines[3] != "last" {
		t.Errorf("got %d lines, want one, two, x… and last", len(lines))
	}
	if got := tail.String(); got != "last\npart" {
		t.Errorf("the end is %.20q, want what follows the last whole line that is too long", got)
	}
}

// TestProcess verifies that a child has exited when Kill returns, regardless of how it was
// signaled before.
func TestProcess(t *testing.T) {
	testkit.SkipIfShort(t)
	own, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	log := NewTail(nil)
	p, err := StartProcess("broken", []string{own, "nats-server", "{"}, os.Environ(), log)
	if err != nil {
		t.Fatal(err)
	}
	if code := p.Code(); code != 1 || p.Running() || !strings.Contains(log.String(), "JSON") {
		t.Errorf("exit code %d, running %v, log %q; want 1 and why", code, p.Running(), log)
	}
	p.Kill()
	if _, err := StartProcess("none", []string{filepath.Join(t.TempDir(), "none")}, nil, log); err == nil {
		t.Error("a program that is not there was started")
	}
}
