package soak

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/optional/filter/wasmtest"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// The numbers of publications that a channel retains.
const (
	longRetention  = 10000
	shortRetention = 10
)

// linkLatency is the one-way delay of the proxies. It widens the races between nodes.
const linkLatency = 2 * time.Millisecond

var everyEnd = []string{"*"}

// region is one cluster under test.
type region struct {
	*testbed.Cluster
	name     string
	keys     keyring
	spare    keys             // valid until the first change of the shared keys, but used only by the probes
	natsTLS  *tls.Config      // for backends; nil without the feature NATSTLS
	settings testbed.Settings // the configuration that all nodes share
}

// addedRule is a channel rule that an action has added.
type addedRule struct{ pattern, class string }

// open starts the clusters and waits until they are healthy. The caller must call r.close even after an error.
func (r *run) open(ctx context.Context) (err error) {
	if r.dir, err = os.MkdirTemp("", "hawser-soak-"); err != nil {
		return err
	}
	r.network.Link(everyEnd, everyEnd, proxy.Toxic{Latency: linkLatency})
	names := []string{"node"}
	if r.config.has(Regions) {
		names = []string{"east", "west"}
	}
	if r.config.has(TLS) {
		if r.certificate, err = testbed.WriteCertificate(r.dir); err != nil {
			return err
		}
		r.tls = &tls.Config{RootCAs: r.certificate.Roots, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13}
	}
	if err := r.startDatabase(ctx); err != nil {
		return err
	}
	for _, name := range names {
		if err := r.startRegion(ctx, name); err != nil {
			return err
		}
	}
	if err := r.awaitHealthy(ctx); err != nil || r.config.Combination == nil {
		return err
	}
	if err := r.addClientNodes(ctx); err != nil {
		return err
	}
	if r.config.has(Regions) {
		if err := retry(ctx, func() error { return r.linkRegions(ctx) }); err != nil {
			return fmt.Errorf("link the regions: %w", err)
		}
	}
	return r.registerTenants(ctx)
}

// startRegion starts the nodes of a region. Only the first region has several nodes, external NATS and faults.
func (r *run) startRegion(ctx context.Context, name string) (err error) {
	g := &region{name: name}
	g.keys.shared, g.spare = newKeys(), newKeys().only(signingSecret, apiKey)
	cfg := testbed.Config{Name: name, Launch: testbed.Program(r.config.Program)}
	if r.config.Log != nil {
		cfg.OnLog = func(node string, line []byte) { r.log("%s %s", node, line) }
	}
	if cfg.Settings, err = r.settings(g); err != nil {
		return err
	}
	g.settings = cfg.Settings
	nodes := 1
	if len(r.regions) == 0 {
		if r.config.has(Proxies) {
			cfg.Network = r.network
		}
		nodes, cfg.SmallDisks = r.config.Nodes, r.needsDisks()
		cfg.CoreNodes = r.config.has(CoreNodes)
	}
	if len(r.regions) == 0 && r.config.has(NATSTLS) {
		if g.natsTLS, err = r.createCA(ctx); err != nil {
			return err
		}
	}
	if g.Cluster, err = testbed.NewCluster(cfg); err != nil {
		return err
	}
	r.regions = append(r.regions, g)
	if len(r.regions) == 1 && r.config.has(ExternalNATS) {
		if err := g.StartNATS([]string{r.config.Program, "sim", "nats-server"}, "nats"); err != nil {
			return err
		}
	}
	if err := g.Bootstrap(nodes); err != nil {
		return err
	}
	for _, n := range g.Nodes() {
		if err := r.startNode(ctx, g, n); err != nil {
			return err
		}
	}
	return nil
}

// addClientNodes lets the remaining nodes of the first region join, and checks that they run no NATS server.
func (r *run) addClientNodes(ctx context.Context) error {
	g := r.regions[0]
	for len(g.Nodes()) < r.config.InitialNodes() {
		n, err := g.Join(ctx)
		if err != nil {
			return err
		}
		if err := r.startNode(ctx, g, n); err != nil {
			return err
		}
		if err := g.AwaitHealthy(ctx); err != nil {
			return err
		}
		all, err := testbed.Admin(n).Nodes(ctx)
		if err != nil {
			return err
		}
		isNonCore := func(x api.Node) bool { return x.ID == n.ID && x.NATSRole == api.RoleClient }
		if !slices.ContainsFunc(all.Nodes, isNonCore) {
			return fmt.Errorf("%s has not joined as a client of the core nodes", n.ID)
		}
	}
	return nil
}

// startNode starts a new node. Nodes in the "east" region accept links through a proxy.
func (r *run) startNode(ctx context.Context, g *region, n *testbed.Node) error {
	if g.natsTLS != nil {
		if err := r.certify(ctx, n); err != nil {
			return err
		}
	}
	if g.name == "east" {
		free, err := testbed.FreeAddresses(1)
		if err != nil {
			return err
		}
		n.Settings["region.listen"] = free[0]
		if n.Settings["region.advertise"], err = r.network.Listen("east", free[0], proxy.From("west")); err != nil {
			return err
		}
	}
	return n.Start()
}

// needsDisks reports whether a step fills a disk and the system supports that.
func (r *run) needsDisks() bool {
	c := r.config.Combination
	if c == nil || !slices.ContainsFunc(c.Steps, func(s Step) bool { return s.Action == FullDisk }) {
		return false
	}
	d, err := testbed.NewDisk(filepath.Join(r.dir, "disk"))
	if err != nil {
		r.progress("%s is left out: %v", FullDisk, err)
		return false
	}
	d.Close()
	return true
}

// settings returns the configuration that all nodes of a region share.
func (r *run) settings(g *region) (testbed.Settings, error) {
	s := testbed.Settings{
		"auth.allow_anonymous": r.config.Combination == nil,
		"edge.max_connections": 0,
		"channels":             r.rules(),
		"centrifugo.tenant":    mainTenant,
	}
	r.acceptKeys(s, g.keys.shared, g.spare)
	r.addRawSettings(s)
	if r.database != nil && g.name != "west" {
		s["outbox.url"], s["outbox.tenants"] = r.database.URL(), []string{mainTenant, otherTenant}
	}
	if r.loginProxy != nil {
		s["centrifugo.proxies"] = r.loginProxySettings()
	}
	if r.config.has(TLS) {
		s["edge.tls_cert_file"], s["edge.tls_key_file"] = r.certificate.CertFile, r.certificate.KeyFile
	}
	if r.config.Combination != nil {
		s["cluster.move_within"], s["node.drain_timeout"], s["edge.ebpf"] = "5s", "15s", "off" // these save time
	}
	if r.config.has(Regions) {
		s["region.name"], s["region.secret"] = g.name, rand.Text()+rand.Text()
	}
	if !r.config.has(Filters) {
		return s, nil
	}
	allow, refuse := filepath.Join(r.dir, "allow.wasm"), filepath.Join(r.dir, "refuse.wasm")
	s["filters"] = []testbed.Settings{
		{"name": "allow", "file": allow, "subscribe": []string{">"}, "publish": []string{">"}},
		{"name": "refuse", "file": refuse, "subscribe": []string{screenedChannel}, "publish": []string{screenedChat}},
	}
	if err := os.WriteFile(allow, wasmtest.Module{Handler: wasmtest.Allow}.Bytes(), 0o600); err != nil {
		return nil, err
	}
	refusal := &appv1.PublishDecision{Error: &clientv1.Error{Code: 451, Message: "refused by the filter"}}
	return s, os.WriteFile(refuse, wasmtest.Respond(refusal).Bytes(), 0o600)
}

// retention returns the number of publications that a channel with history retains.
func (r *run) retention() int {
	if r.config.has(ShortRetention) {
		return shortRetention
	}
	return longRetention
}

// rules returns the current channel rules.
func (r *run) rules() (all []testbed.Settings) {
	add := func(pattern, class string, more testbed.Settings) {
		rule := testbed.Settings{"pattern": pattern, "subscribe": "allow", "class": class}
		if class == "history" {
			rule["history_messages"] = r.retention()
		}
		for key, value := range more {
			rule[key] = value
		}
		all = append(all, rule)
	}
	add("feed.*", "history", nil)
	add("live.*", "fire", nil)
	add("room.*", "fire", testbed.Settings{"presence": true})
	add(chatChannel, "fire", testbed.Settings{"publish": "allow", "publish_to": "channel", "tags": true})
	if r.config.Combination == nil {
		add("board.*", "state", nil)
		return all
	}
	classes := []string{"history", "fire"}
	add(screenedChat, "fire", testbed.Settings{"publish": "allow", "publish_to": "channel"})
	add(privateChannel, "history", testbed.Settings{"subscribe": "token"})
	add(switchChannels[0], classes[r.classChanges%2], nil)
	add(switchChannels[1], classes[1-r.classChanges%2], nil)
	for i := range r.closedChannels {
		add(gatedChannel(i), "fire", testbed.Settings{"subscribe": "refuse"})
	}
	add("gated.*", "fire", nil)
	for _, rule := range r.addedRules {
		add(rule.pattern, rule.class, nil)
	}
	add(latePrefix+">", "fire", nil)
	if r.config.has(State) {
		add("board.*", "state", nil)
	}
	if r.config.has(Regions) {
		add("shared.live", "fire", testbed.Settings{"shared": true})
		add("shared.feed", "history", testbed.Settings{"home": "east"})
		add("shared.outbox", "history", testbed.Settings{"home": "west"})
		add("shared.board", "state", testbed.Settings{"home": "west"})
	}
	return all
}

func (r *run) linkRegions(ctx context.Context) error {
	invitation, err := testbed.Admin(r.regions[0].Nodes()...).InviteRegion(ctx, api.InviteRegion{})
	if err == nil {
		_, err = testbed.Admin(r.regions[1].Nodes()...).LinkRegion(ctx, api.LinkRegion{
			URL:   invitation.URL,
			Token: invitation.Token,
		})
	}
	return err
}

func (r *run) awaitHealthy(ctx context.Context) error {
	for _, g := range r.regions {
		if err := g.AwaitHealthy(ctx); err != nil {
			return err
		}
	}
	return nil
}

// close kills all processes and removes their data.
func (r *run) close() {
	for _, g := range r.regions {
		g.Close()
	}
	if r.database != nil {
		r.database.Close()
	}
	r.network.Close()
	for _, l := range r.links {
		l.disconnect()
	}
	_ = os.RemoveAll(r.dir) // a leftover temporary directory does not affect the result
}
