//go:build slow

package regions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// tenantsConfig goes with tenants that have no keys, so that only the link can refuse a request.
const tenantsConfig = `
auth: {hmac_secret: "` + harness.Secret + `"}
edge: {accept_rate: 0, ping_interval: 10m}
channels:
  - {pattern: "log", subscribe: allow, class: history, home: east}
  - {pattern: "board", subscribe: allow, class: state, home: east}
  - {pattern: "room", subscribe: allow, presence: true, shared: true}
  - {pattern: "granted", subscribe: token, shared: true}
`

// tenantSide is one tenant in one region, with a client whose user is named after the region.
type tenantSide struct {
	t      *testing.T
	region *region
	tenant string
	client *transcript
}

func joinTenant(t *testing.T, r *region, tenant string) *tenantSide {
	t.Helper()
	s := &tenantSide{t, r, tenant, dialTranscript(t, r.Nodes[0], "/ws/"+tenant, "hawser.v1.json")}
	s.client.send(`{"id":1,"connect":{"token":%q}}`, harness.MintToken(t, "--user="+r.Name, "--tenant="+tenant))
	s.client.await(`"connected"`)
	s.client.send(`{"id":2,"subscribe":{"channel":"room"}}`)
	s.client.await(`"subscribed"`)
	s.want("subscribe", `"user":"`+r.Name+`","channels":["granted"]`, `"sessions":1`)
	return s
}

func (s *tenantSide) call(method, fields string) string {
	s.t.Helper()
	return postToAPI(s.t, s.region.Nodes[0], "/v1/"+method, `{"tenant":%q%s}`, s.tenant,
		strings.TrimSuffix(","+fields, ","))
}

func (s *tenantSide) want(method, fields, want string) {
	s.t.Helper()
	if got := s.call(method, fields); !strings.Contains(got, want) {
		s.t.Errorf("%s of %s in %s: got %s, want %s", method, s.tenant, s.region.Name, got, want)
	}
}

func (s *tenantSide) await(method, fields, want string) {
	s.t.Helper()
	if !testkit.Poll(func() bool { return strings.Contains(s.call(method, fields), want) }) {
		s.want(method, fields, want)
	}
}

// store writes text to the history and the state channel.
func (s *tenantSide) store(text, want string) {
	s.t.Helper()
	s.want("publish", fmt.Sprintf(`"channel":"log","data":%q`, text), want)
	s.want("update", fmt.Sprintf(`"channel":"board","ops":[{"op":"set","key":%q,"data":1}]`, text), want)
}

const countRoom = `"channels":["room"]`

// wantApart checks that nothing passes between the two sides.
func wantApart(east, west *tenantSide) {
	east.t.Helper()
	east.store("stored", "200 ")
	west.store("refused", "403 ")
	west.want("history", `"channel":"log"`, "403 ")
	west.want("state", `"channel":"board"`, "403 ")
	for i, channel := range []string{"log", "board"} {
		west.client.send(`{"id":%d,"subscribe":{"channel":%q}}`, 10+i, channel)
		west.client.await(fmt.Sprintf(`"id":%d`, 10+i), `"code":403`)
	}
	for _, pair := range [][2]*tenantSide{{east, west}, {west, east}} {
		from, user := pair[0], `"user":"`+pair[1].region.Name+`"`
		from.want("publish", `"channel":"room","data":"private to `+from.region.Name+`"`, "200 ")
		from.want("send", user+`,"data":"private to `+from.region.Name+`"`, `200 {"delivered":false}`)
		from.want("unsubscribe", user+`,"channels":["granted"]`, `200 {"sessions":0}`)
		from.want("disconnect", user, `200 {"sessions":0}`)
		from.want("sessions", user, `"sessions":[]`)
		from.want("block", `"user":"blocked-in-`+from.region.Name+`","for_ms":600000`, "200 ")
		from.await("count", countRoom, `"total":1`)
	}
	for _, pair := range [][2]*tenantSide{{east, west}, {west, east}} {
		if got := pair[0].call("blocked", ""); strings.Contains(got, "blocked-in-"+pair[1].region.Name) {
			east.t.Errorf("a block has crossed the link: %s", got)
		}
	}
}

// wantShared checks that everything passes between the two sides, except the messages of wantApart.
func wantShared(east, west *tenantSide) {
	east.t.Helper()
	west.store("shared", "200 ")
	west.want("history", `"channel":"log"`, "shared")
	east.want("state", `"channel":"board"`, "shared")
	for _, pair := range [][2]*tenantSide{{east, west}, {west, east}} {
		from, to := pair[0], pair[1]
		user := `"user":"` + to.region.Name + `"`
		from.await("count", countRoom, `"total":2`)
		from.want("publish", `"channel":"room","data":"published in `+from.region.Name+`"`, "200 ")
		to.client.await("published in " + from.region.Name)
		from.want("send", user+`,"data":"sent"`, `{"delivered":true}`)
		from.want("unsubscribe", user+`,"channels":["granted"]`, `{"sessions":1}`)
		to.client.await(`"unsubscribed"`, "granted")
		if leaked := to.client.find("private to " + from.region.Name); len(leaked) > 0 {
			east.t.Errorf("messages crossed the link while the tenants differed: %s", leaked)
		}
	}
}

func TestTenantIdentity(t *testing.T) {
	t.Parallel()
	p := startPair(t, setup{
		RoundTrip: 10 * time.Millisecond,
		Config:    tenantsConfig,
		Args: []string{
			"--applications.listen=" + harness.Loopback() + ":0",
			"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
		},
	})
	awaitHome(t, p.West.Nodes[0], "east")
	add := func(r *region, name string) string { return r.run(0, "tenant", "add", name, "--no-keys") }
	reuse := func(r *region, name string) string {
		r.run(0, "tenant", "remove", name, "--yes")
		return add(r, name)
	}
	for _, name := range []string{"at-home", "away", "both"} {
		add(p.East, name)
		add(p.West, name)
	}

	// The members of "missing" are already shared when the registrations start to differ.
	missing := [2]*tenantSide{joinTenant(t, p.East, "missing"), joinTenant(t, p.West, "missing")}
	missing[0].await("count", countRoom, `"total":2`)
	wantText(t, add(p.East, "missing"), "region west", "hawser tenant add missing in west")
	wantText(t, reuse(p.East, "at-home"), "west has an earlier tenant", "hawser tenant match at-home west in east")
	wantText(t, reuse(p.West, "away"), "east has an earlier tenant", "hawser tenant match away east in west")
	cases := [][2]*tenantSide{missing}
	for _, name := range []string{"at-home", "away"} {
		cases = append(cases, [2]*tenantSide{joinTenant(t, p.East, name), joinTenant(t, p.West, name)})
	}
	for _, c := range cases {
		wantApart(c[0], c[1])
	}
	for other, r := range map[string]*region{"west": p.East, "east": p.West} {
		wantText(t, r.run(0, "tenant", "ls"), "tenant away is not shared with region "+other)
		wantText(t, r.run(0, "tenant", "show", "at-home"), "region "+other)
		if got := r.Nodes[0].Metric(`hawser_region_tenants_differing{region="` + other + `"}`); got != 3 {
			t.Errorf("%s counts %v differing tenants, want 3", r.Name, got)
		}
		testkit.Eventually(t, "doctor names the tenants", func() bool {
			out, _, code := harness.Run(t, nil, "doctor", "--admin=http://"+r.Nodes[0].Admin)
			return code == 1 && strings.Contains(out, "tenant at-home is not shared with region "+other) &&
				strings.Contains(out, "away, missing with region "+other)
		})
	}

	// Neither a setting nor a match in the wrong region gives the earlier tenant the later tenant's data.
	wantText(t, p.West.run(1, "tenant", "match", "at-home", "east"), "gave the name at-home to a new tenant")
	wantText(t, p.East.run(2, "tenant", "set", "at-home", "--set=identity=1"), "unknown setting")
	wantText(t, p.East.run(0, "tenant", "set", "at-home", "--max-connections=100"), "west has an earlier tenant")

	add(p.West, "missing")
	p.East.run(0, "tenant", "match", "at-home", "west")
	p.West.run(0, "tenant", "match", "away", "east")
	for _, c := range cases {
		wantShared(c[0], c[1])
		c[0].await("blocked", "", "blocked-in-west")
		c[1].await("blocked", "", "blocked-in-east")
	}

	// A purge would let the next tenant pass for the first one.
	p.East.run(0, "tenant", "remove", "both", "--yes")
	wantText(t, p.East.run(1, "tenant", "purge", "both"), "region west still has tenant both")
	add(p.East, "both")
	east := joinTenant(t, p.East, "both")
	east.want("block", `"user":"early","for_ms":600000`, "200 ")
	if out := reuse(p.West, "both"); strings.Contains(out, "not shared") {
		t.Errorf("the name was reused in both regions, but they differ: %s", out)
	}
	west := joinTenant(t, p.West, "both")
	wantShared(east, west)
	west.await("blocked", "", "early")
	wantText(t, reuse(p.East, "both"), "west has an earlier tenant")
	west.want("history", `"channel":"log"`, "403 ")
}
