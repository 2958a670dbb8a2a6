package runner

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/sim/clients"
	"hawser/sim/driver"
	"hawser/sim/scenario"
)

func planOf(t *testing.T, settings, text string) (*plan, error) {
	t.Helper()
	s, err := Rules(nil).Parse("test.sim", []byte("scenario test\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	user, err := config.Load(config.Sources{
		Base: config.Default(), File: "hawser.yml", Input: strings.NewReader(settings), Foreign: true,
	})
	if err == nil {
		err = Validate(user)
	}
	if err != nil {
		t.Fatal(err)
	}
	return newPlan(s, user, true)
}

// TestLimits verifies that a tier runs only the faults that it can model.
func TestLimits(t *testing.T) {
	const (
		embedded   = "node: {drain_rate: 100}"
		external   = `nats: {url: "nats://nats.invalid:4222"}`
		oneReplica = `channels: [{pattern: ">", subscribe: token, class: history, replicas: 1}]`
		useS3      = "tier S3 can"
	)
	for _, c := range []struct{ settings, text, want string }{
		{embedded, "nodes 5\nat 5s crash n1 for 30s\nat 5s crash n2 for 30s", useS3},
		{embedded, "tier S0\nat 5s pause leader for 3s", useS3},
		{embedded, "nodes 5\nat 5s cut n5 <-> others", useS3},
		{embedded, "nodes 5 zones=a,a,b,b,c\nat 5s crash n5", useS3},
		{embedded, "random", useS3},
		{embedded, "at 5s deploy batch=2", useS3},
		{embedded, "at 5s restart n1\nat 5s restart n2", useS3},
		{embedded, "nodes 1\nat 5s deploy", useS3},
		{oneReplica, "at 5s deploy", useS3},
		{embedded, "at 5s replace n1", "cannot run this scenario"},
		{embedded, "tier S3\nat 5s nats-stop", "needs external NATS"},
		{embedded, "tier S3\nat 5s cut n1 <-> nats", "needs external NATS"},
		{embedded, "tier S3\nat 5s twin n1", "no tier can"},
		{external, "at 5s nats-stop servers=one", useS3},
		{oneReplica, "tier S3\nclients 1", `class "fire"`},
		{oneReplica, "tier S3\nclients 1 history state=1", `class "state"`},
		{
			`channels: [{pattern: "a.>", subscribe: refuse}, {pattern: "a.b", subscribe: allow}]`,
			"clients 1", "no channel rule lets a client subscribe",
		},

		{embedded, "at 5s deploy", ""},
		{embedded, "nodes 5\nat 5s crash n5\nat 6s drain n1", ""},
		{embedded, "clients 5\nat 5s drop-clients all\nat 6s cut n1 <-> clients", ""},
		{embedded, "tier S3\nrandom", ""},
		{external, "at 5s crash n1\nat 5s crash n2\nat 9s nats-stop", ""},
	} {
		_, err := planOf(t, c.settings, c.text)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s\n%s\ngot %v, want %q", c.settings, c.text, err, c.want)
		}
	}
}

const shop = `
edge: {balancer_listen: ":8091", ping_interval: 20s}
auth: {hmac_secret_file: missing, jwks_url: "https://login.invalid/keys", audience: [shop]}
hooks: {url: "https://shop.invalid/hawser"}
webhooks: [{url: "https://shop.invalid/events"}]
channels:
  - {pattern: "user:{user}", subscribe: user, class: history, replicas: 1, history_messages: 7}
  - {pattern: "closed:*", subscribe: refuse, class: history}
  - {pattern: "state:*", subscribe: token, class: state, replicas: 5, state_lease: 30s}
  - {pattern: ">", subscribe: app, class: history}
`

// TestUsersCluster verifies that tier S3 has the user's roles, rules and replicas, and reaches none of
// the user's services.
func TestUsersCluster(t *testing.T) {
	p, err := planOf(t, shop, "tier S3\nnodes 5\nclients 4 channels=4 history state=1")
	if err != nil {
		t.Fatal(err)
	}
	if got := p.describeCluster(); got != "3 core nodes and 2 client nodes with embedded NATS" || !p.scenario.Proxied {
		t.Errorf("got %s, with proxied routes: %v", got, p.scenario.Proxied)
	}
	want := []string{
		`the rules "user:{user}", ">", "state:*", with copies that let the simulated clients subscribe and publish`,
		`the permission "app" in channel rules, with "token"`,
		"addresses, TLS and secrets, with temporary ones that also admit anonymous clients",
		"higher numbers of replicas, with 3",
		"auth.jwks_url, webhooks, hooks.url, with the defaults",
	}
	if !slices.Equal(p.replaced, want) {
		t.Errorf("got %q, want %q", p.replaced, want)
	}
	c, err := driver.BaseConfig(p.scenario, p.config, p.servers(), func(*config.Config) {})
	if err != nil {
		t.Fatal(err)
	}
	if c.Edge.BalancerListen+c.Auth.JWKSURL+c.Hooks.URL != "" || len(c.Webhooks) > 0 {
		t.Errorf("the nodes have the user's addresses: %+v", c)
	}
	if c.Edge.PingInterval.Seconds() != 20 || !slices.Equal(c.Auth.Audience, []string{"shop"}) {
		t.Errorf("the nodes lack the user's settings: %+v", c)
	}
	var got []string
	for _, channel := range append(clients.Channels(p.scenario, &p.scenario.Clients[0]), "sim.state.0") {
		rule, _ := c.RuleOf(channel)
		got = append(got, fmt.Sprint(rule.Replicas, rule.HistoryMessages, rule.StateLease))
	}
	if want := []string{"1 7 0s", "3 256 0s", "1 7 0s", "3 256 0s", "3 0 30s"}; !slices.Equal(got, want) {
		t.Errorf("got the replicas, lengths and leases %q, want %q", got, want)
	}
}

// TestKeysExist finds misspelled keys in keyUses.
func TestKeysExist(t *testing.T) {
	keys := config.Keys(config.Default())
	for _, use := range keyUses {
		for name := range strings.FieldsSeq(use.keys) {
			isNamed := func(k config.Key) bool { return k.Path == name || k.Section()+".*" == name }
			if !slices.ContainsFunc(keys, isNamed) {
				t.Errorf("%s is not a key", name)
			}
		}
	}
}

// TestWithoutConfiguration verifies that a scenario runs as it is written if the user gives no file.
func TestWithoutConfiguration(t *testing.T) {
	s := &scenario.Scenario{Tiers: []scenario.Tier{scenario.S3}, Nodes: 3, Steps: []scenario.Step{{Verb: "nats-stop"}}}
	p, err := newPlan(s, config.Default(), false)
	if err != nil || p.describeCluster() != "3 nodes and 3 external NATS servers" || len(p.replaced) != 1 {
		t.Errorf("got %s, %q and %v", p.describeCluster(), p.replaced, err)
	}
}
