package scenario

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "regenerate testdata/mistakes.txt and the tables in the manual")

// strict is a set of Rules that accepts only a few names. It stands in for the packages
// that define them.
var strict = Rules{
	Set: func(key string, all map[string]string) error {
		if key != "edge.ping_interval" {
			return errors.New("hawser.yml has no " + key)
		}
		_, err := time.ParseDuration(all[key])
		return err
	},
	Invariant: func(id string) error {
		if id == "I99" {
			return errors.New("no invariant I99")
		}
		return nil
	},
	Figure: func(name string) (string, error) {
		if name != "reconnect.p99" {
			return "", errors.New("no figure " + name)
		}
		return "s", nil
	},
}

// TestMistakes compares the parser's error messages with a golden file. Regenerate the file
// with -rewrite and review the diff.
func TestMistakes(t *testing.T) {
	text, err := os.ReadFile("testdata/mistakes.sim")
	if err != nil {
		t.Fatal(err)
	}
	s, err := strict.Parse("mistakes.sim", text)
	if s != nil || err == nil {
		t.Fatalf("got %v and %v, want errors only", s, err)
	}
	if *rewrite {
		if err := os.WriteFile("testdata/mistakes.txt", []byte(err.Error()+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, _ := os.ReadFile("testdata/mistakes.txt")
	if got := err.Error() + "\n"; got != string(want) {
		t.Errorf("got:\n%s", got)
	}
	wrong := map[int]bool{}
	for _, e := range err.(Errors) {
		wrong[e.Line] = true
	}
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		if !wrong[i+1] && i > 0 && line != "heal 4m" {
			t.Errorf("nothing is said of line %d: %s", i+1, line)
		}
	}
}

// TestOneMistake verifies that a single mistake produces exactly one error, with no
// follow-on errors.
func TestOneMistake(t *testing.T) {
	for _, text := range []string{
		"scenari x\nlength 1m",
		"scenario x\nnodes fiev voters=3\nat 1m pause n5 for 8s",
		"scenario x\nnode 5\nat 1m pause n5 for 8s",
		"scenario x\nat 1m jion\nat 2m pause n4 for 8s",
		"scenario x\nlength 2omin\nat 1m pause n1 for 8s",
		"scenario x\nlenght 20m\nat 10m pause n1 for 8s",
		"scenario x\nheal 12x\nlength 20m\nat 10m join\nat 11m pause n4 for 8s",
		"scenario x\nteir S3\nat 1m nats-leader",
		"scenario x\nclients 5 histry keep=3",
		"scenario x\nclients 5 channels=many each=20",
		"scenario x\nclients 5 kind=jsno",
		"scenario x\nat 1000h pause n1 for 8s",
		"scenario x\nevery soon pause n1 for 8s",
		"scenario x\nevery 1ms pause n1 for 8s",
		"scenario x\nat 1m pause n1 for ever",
		"scenario x\nat 1m pause n4 for 8s",
		"scenario x\nlength 20m\nevery 100ms restart random",
		"scenario x\nclients 5 channels=2 each=3",
		"scenario x\nclients 5 keep=3",
		"scenario x\nset edge.ping_interval",
		"scenario x\nset edge.ping_interval 8s\nset edge.ping_interval 9s",
	} {
		_, err := strict.Parse("x.sim", []byte(text))
		if all, _ := err.(Errors); len(all) != 1 {
			t.Errorf("%d errors, want one for\n%s\ngot\n%v", len(all), text, err)
		}
	}
}

func TestParse(t *testing.T) {
	s, err := Parse("x.sim", []byte(`
scenario x      # a comment
nodes 5 zones=a,b
clients 300 publish=0.2/s channels=20 each=2 history session=10m
link client* <-> nats latency=40ms loss=0.1% bandwidth=64KiB
set edge.trusted a, b
at 2m~10s cut leader -> others nats for 40s p=0.5
at 10s every 90s drop-clients c1 c5-c9 how=fin
budget recovered>=1
heal at 8m
length 10m
`))
	if err != nil {
		t.Fatal(err)
	}
	for what, both := range map[string][2]any{
		"zones":     {s.Zones, []string{"a", "b"}},
		"voters":    {s.VoterCount(), 3},
		"crowd":     {s.Clients[0], ClientGroup{Count: 300, Kind: "sdk", Channels: 20, Each: 2, History: true, Publish: 0.2, Session: 10 * time.Minute}},
		"link":      {s.Links[0], Link{From: "client*", To: "nats", Latency: 40 * time.Millisecond, Loss: 0.001, Bandwidth: 65536}},
		"set":       {s.Set["edge.trusted"], "a, b"},
		"cut":       {s.Steps[0], Step{Line: 7, At: 2 * time.Minute, Jitter: 10 * time.Second, Verb: "cut", Target: []string{"leader"}, Other: []string{"others", "nats"}, OneWay: true, For: 40 * time.Second, Chance: 0.5}},
		"drop":      {s.Steps[1], Step{Line: 8, At: 10 * time.Second, Every: 90 * time.Second, Verb: "drop-clients", Target: []string{"c1", "c5-c9"}, Chance: 1, Args: map[string]string{"how": "fin"}}},
		"budget":    {s.Budgets[0], Budget{Line: 9, Figure: "recovered", Limit: 1, Text: "recovered >= 1"}},
		"heal":      {s.HealAt(), 8 * time.Minute},
		"code":      {VerbNamed("cut").CodeOf(&s.Steps[0]), "F4"},
		"code of a": {VerbNamed("drop-clients").CodeOf(&s.Steps[1]), "F8"},
	} {
		if got, want := fmt.Sprintf("%+v", both[0]), fmt.Sprintf("%+v", both[1]); got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
}

// TestTables verifies that the tables of the scenario language satisfy their documented
// constraints.
func TestTables(t *testing.T) {
	for _, v := range Verbs {
		if v.Lasts && v.Slow {
			t.Errorf("%s lasts and is slow: World.End could come before Begin is done", v.Name)
		}
		if v.Code == "" || v.Doc == "" || len(v.Tiers) == 0 {
			t.Errorf("%s: want an F-id, a line of documentation and a tier", v.Name)
		}
		for _, a := range v.Args {
			if a.Default == "" && a.Kind != Flag || a.Doc == "" {
				t.Errorf("%s %s: want a default and a line of documentation", v.Name, a.Name)
			}
			if got, _, err := a.parse(a.Default); a.Kind != Flag && (err != nil || got != a.Default) {
				t.Errorf("%s %s: default %q reads as %q, %v", v.Name, a.Name, a.Default, got, err)
			}
		}
		if as := VerbNamed(v.As); v.As != "" {
			for _, tier := range v.Tiers {
				if as == nil || !as.In(tier) {
					t.Errorf("%s is made of %s, which %s cannot do", v.Name, v.As, tier)
				}
			}
		}
		if v.Swarm == "" {
			continue
		}
		step, err := ParseStep("at 0s " + v.Swarm)
		if err != nil || step.Words() != v.Swarm || step.Verb != v.Name || v.Lasts != (step.For > 0) {
			t.Errorf("%s: a swarm makes %q: %v", v.Name, v.Swarm, err)
		}
	}
}

func TestOn(t *testing.T) {
	s, err := Parse("x", []byte("scenario x\ntier S1\nat 1m twin n1"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.On(S0); err == nil || err.Error() != `line 3: tier S0 does not support "twin"` {
		t.Errorf("S0: got %v", err)
	}
	if only, err := s.On(S3); err != nil || len(only.Tiers) != 1 || only.Tiers[0] != S3 {
		t.Errorf("S3: got %v, %v", only, err)
	}
}

// FuzzParse verifies that the parser never panics and that any parsed scenario can be
// printed and parsed again unchanged.
func FuzzParse(f *testing.F) {
	for _, name := range []string{"testdata/mistakes.sim", "../testdata/no-silent-gap.sim", "../testdata/fail-static.sim", "../testdata/bounded.sim"} {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte("scenario x\nrandom faults=crash rate=0.3/h\nat 1ns every 100ms~1ns cut 30% -> n1 p=0.00001%\nlength 1s"))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := Parse("fuzz", text)
		if err != nil {
			_ = err.Error()
			return
		}
		written := s.String()
		again, err := Parse("fuzz", []byte(written))
		if err != nil {
			t.Fatalf("its own form does not parse: %v\n%s", err, written)
		}
		if got := again.String(); got != written {
			t.Errorf("got\n%s\nfrom\n%s", got, written)
		}
	})
}
