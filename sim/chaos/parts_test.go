//go:build slow

package chaos

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/scenario"
	"hawser/sim/testbed"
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

// TestSettings verifies that a node reads back the intended configuration, including secrets.
func TestSettings(t *testing.T) {
	w := &world{
		scenario: &scenario.Scenario{
			Set: map[string]string{"edge.ping_interval": "20s", "channels": `[{pattern: "a.>", subscribe: allow}]`},
		},
	}
	want, err := w.baseConfig(config.Default())
	if err != nil {
		t.Fatal(err)
	}
	want.Cluster.Join, want.NATS.URL = []string{"http://127.0.0.1:1", "http://127.0.0.1:2"}, "nats://127.0.0.1:3"
	cluster, err := testbed.NewCluster(testbed.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	if err := cluster.Bootstrap(1); err != nil {
		t.Fatal(err)
	}
	node := cluster.Nodes()[0]
	if node.Settings, err = settingsOf(want); err != nil {
		t.Fatal(err)
	}
	got, err := node.Config()
	if err != nil {
		t.Fatalf("%v\n%v", err, node.Settings)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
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
	got := []time.Duration{
		fit.Length, fit.Heal, fit.Settle, fit.Steps[0].At, fit.Steps[0].Jitter, fit.Steps[0].For, fit.Steps[1].Every,
	}
	want := []time.Duration{
		60 * time.Second, 40 * time.Second, 20 * time.Second, 12 * time.Second, 2 * time.Second,
		4 * time.Second, 6 * time.Second,
	}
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
