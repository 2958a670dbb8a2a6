//go:build slow

package regions

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/regions/regionstest"
	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// setup configures each region of a pair.
type setup struct {
	Nodes     int           // the default is 1
	RoundTrip time.Duration // between the regions
	Config    string        // contents of hawser.yml; the default is harness.ClusterConfig
	Args      []string
	Errors    []string // ERROR log messages that the test expects
}

// region is a cluster with embedded NATS.
type region struct {
	*harness.Cluster
	Name string
}

// pair is two linked regions. West dials East through the WAN.
type pair struct {
	East, West *region
	WAN        *regionstest.WAN
}

// startPair starts two regions, links them, and waits until all nodes reach each other.
func startPair(t *testing.T, s setup) *pair {
	t.Helper()
	p := &pair{WAN: regionstest.NewWAN(t, s.RoundTrip)}
	p.East, p.West = startRegion(t, "east", p.WAN, s), startRegion(t, "west", nil, s)
	p.West.run(0, p.East.invite()...)
	p.awaitUp()
	return p
}

// startRegion starts a region that accepts links through wan. If wan is nil, the region only dials.
func startRegion(t *testing.T, name string, wan *regionstest.WAN, s setup) *region {
	t.Helper()
	proxies := map[string]string{} // by node, so that a restarted node keeps its address
	own := func(n *harness.Node) []string {
		args := []string{
			harness.NoRelays,
			"--region.name=" + name,
			"--region.secret=" + harness.Secret + name,
		}
		if wan != nil {
			if proxies[n.ID] == "" {
				proxies[n.ID] = wan.Proxy(n.Host + ":7422")
			}
			args = append(args, "--region.listen="+n.Host+":7422", "--region.advertise="+proxies[n.ID])
		}
		return args
	}
	r := &region{
		Name: name,
		Cluster: harness.StartCluster(t, harness.ClusterSetup{
			Nodes:  max(s.Nodes, 1),
			Config: s.Config,
			Args:   s.Args,
			Errors: s.Errors,
			Own:    own,
		}),
	}
	for _, n := range r.Nodes {
		testkit.Eventually(t, name+"/"+n.ID+" is ready", n.Ready)
	}
	return r
}

// run runs a hawser command against the region's last running node, and returns its output.
func (r *region) run(wantCode int, args ...string) string {
	r.T.Helper()
	live := r.Live()
	out, errOut, code := harness.Run(r.T, nil, append(slices.Clip(args), "--admin=http://"+live[len(live)-1].Admin)...)
	if code != wantCode {
		r.T.Fatalf("%s: hawser %v: exit code %d, want %d\n%s%s", r.Name, args[:2], code, wantCode, out, errOut)
	}
	return out + errOut
}

// invite returns the arguments of the command that hawser region invite prints.
func (r *region) invite() []string {
	r.T.Helper()
	lines := strings.Split(strings.TrimSpace(r.run(0, "region", "invite")), "\n")
	return strings.Fields(strings.ReplaceAll(lines[len(lines)-1], "'", ""))[1:]
}

// postToAPI calls a node's application API, and returns the status and the body without spaces.
func postToAPI(t *testing.T, n *harness.Node, path, format string, args ...any) string {
	t.Helper()
	request, err := http.NewRequestWithContext(testkit.Context(t), http.MethodPost,
		"http://"+n.Log.Find("application API listening")["app"].(string)+path,
		strings.NewReader(fmt.Sprintf(format, args...)))
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	request.Header.Set("Authorization", "Bearer "+config.DevAppKey)
	request.Header.Set("X-API-Key", config.DevAppKey)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(response.StatusCode, " ", strings.Join(strings.Fields(string(body)), ""))
}

// view returns a node's information about another region. Its Link is nil if there is no link.
func (r *region) view(n *harness.Node, other string) api.Region {
	if all, err := n.AdminClient().Regions(r.T.Context(), harness.Stale); err == nil {
		if i := slices.IndexFunc(all.Regions, func(x api.Region) bool { return x.Name == other }); i >= 0 {
			return all.Regions[i]
		}
	}
	return api.Region{}
}

// awaitReachable waits until each running node reaches exactly the given nodes of another region.
func (r *region) awaitReachable(other string, ids []string) {
	r.T.Helper()
	for _, n := range r.Live() {
		testkit.Eventually(r.T, fmt.Sprintf("%s/%s reaches the nodes %v of %s", r.Name, n.ID, ids, other), func() bool {
			l := r.view(n, other).Link
			return l != nil && slices.Equal(l.Reachable, ids)
		})
	}
}

// awaitUp waits until the running nodes of both regions reach each other.
func (p *pair) awaitUp() {
	p.East.T.Helper()
	p.East.awaitReachable("west", harness.IDs(p.West.Live()))
	p.West.awaitReachable("east", harness.IDs(p.East.Live()))
}

// cut starts a partition and waits until both regions have noticed it.
func (p *pair) cut() {
	p.East.T.Helper()
	p.WAN.Cut()
	p.East.awaitReachable("west", nil)
	p.West.awaitReachable("east", nil)
}

// heal ends a partition and waits until the link is up.
func (p *pair) heal() {
	p.East.T.Helper()
	p.WAN.Heal()
	p.awaitUp()
}
