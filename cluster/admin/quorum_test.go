package admin_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// slowRestarts makes the nodes accept a restart without ever finishing it.
func slowRestarts(_ *admin.Config, d *admin.Deps) { d.Restart = func(bool) error { return nil } }

func wantMessage(t *testing.T, a answer, reason api.Reason, want string) {
	t.Helper()
	if e := wantReason(t, a, reason); !strings.Contains(e.Message, want) {
		t.Errorf("got %q, want %q", e.Message, want)
	}
}

// TestQuorumAfterUnnoticedCrash sends each request before the ring or autopilot knows of a failure.
func TestQuorumAfterUnnoticedCrash(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3")
	g.cluster.Crash("n3")
	for _, c := range []struct {
		path, body string
		want       api.Reason
	}{
		{"/v1/raft/demote", `{"id": "n2"}`, api.ReasonConflict},
		{"/v1/raft/remove", `{"id": "n2"}`, api.ReasonConflict},
		{"/v1/raft/transfer-leadership", `{"to": "n3"}`, api.ReasonUnavailable},
		{"/v1/nodes/n1/remove", `{"force": true}`, api.ReasonConflict},
		{"/v1/nodes/n2/remove", `{"force": true, "abandon": true}`, api.ReasonConflict},
		{"/v1/nodes/n2/drain", `{"leave": true}`, api.ReasonConflict},
		{"/v1/nodes/n1/restart", `{}`, api.ReasonUnsafe},
		{"/v1/nodes/n2/restart", `{}`, api.ReasonUnsafe},
		{"/v1/nodes/n2/prepare-stop", `{}`, api.ReasonUnsafe},
	} {
		for _, query := range []string{"?dry_run=1", ""} {
			wantMessage(t, g.ask("n2", "POST", c.path+query, c.body), c.want, "does not respond")
		}
	}
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n2/restart", `{"force": true}`))
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n3/remove", `{"force": true}`))
}

func TestPromotionNeedsAWorkingVoter(t *testing.T) {
	g := newRig(t, nil, "n1")
	barred := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", api.CreateToken{NoVote: true})).Secret
	for _, join := range []api.Join{
		{Node: joinNode("barred"), Token: barred}, {Node: joinNode("unwilling")},
		{Node: joinNode("crashed"), Voter: true}, {Node: joinNode("leaving"), Voter: true},
	} {
		into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", join))
	}
	g.cluster.Crash("crashed")
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/leaving/drain", `{"leave": true}`))
	promote := func(id string) answer { return g.ask("n1", "POST", "/v1/raft/promote", api.RaftMember{ID: id}) }
	wantMessage(t, promote("barred"), api.ReasonConflict, "join token")
	wantMessage(t, promote("unwilling"), api.ReasonConflict, "cluster.voter")
	wantMessage(t, promote("crashed"), api.ReasonUnavailable, "does not respond")
	wantMessage(t, promote("leaving"), api.ReasonConflict, "about to stop")
	if got := into[api.RaftServers](t, g.ask("n1", "GET", "/v1/raft/servers", nil)); got.Quorum != 1 {
		t.Errorf("got %+v, want one voter", got)
	}
}

// TestConcurrentRequestsKeepQuorum sends three requests that are each safe alone. Only two of them are safe together.
func TestConcurrentRequestsKeepQuorum(t *testing.T) {
	for name, request := range map[string]func(id string) (path, body string){
		"demote":  func(id string) (string, string) { return "/v1/raft/demote", `{"id": "` + id + `"}` },
		"remove":  func(id string) (string, string) { return "/v1/nodes/" + id + "/remove", `{"force": true}` },
		"restart": func(id string) (string, string) { return "/v1/nodes/" + id + "/restart", `{}` },
	} {
		g := newRig(t, slowRestarts, "n1", "n2", "n3", "n4", "n5")
		if name != "restart" {
			g.cluster.Crash("n5")
		}
		var accepted atomic.Int32
		var sending sync.WaitGroup
		for _, id := range []string{"n2", "n3", "n4"} {
			path, body := request(id)
			r := g.request("n1", "POST", path, body)
			sending.Go(func() {
				response, err := http.DefaultClient.Do(r)
				if err != nil {
					t.Error(err)
					return
				}
				defer response.Body.Close()
				if response.StatusCode == http.StatusOK {
					accepted.Add(1)
				}
			})
		}
		sending.Wait()
		if got := accepted.Load(); got != 2 {
			t.Errorf("%s: %d requests were accepted, want 2", name, got)
		}
	}
}

func TestPlannedStopEnds(t *testing.T) {
	var passed atomic.Int64
	g := newRig(t, func(_ *admin.Config, d *admin.Deps) {
		d.Now = func() time.Time { return time.Now().Add(time.Duration(passed.Load())) }
	}, "n1", "n2", "n3")
	stop := func(id, query string) answer { return g.ask("n2", "POST", "/v1/nodes/"+id+"/prepare-stop"+query, nil) }
	into[api.Outcome](t, stop("n3", "?dry_run=1"))
	into[api.Outcome](t, stop("n2", ""))
	wantMessage(t, stop("n3", ""), api.ReasonUnavailable, "n2: the node is about to stop")
	wantReason(t, g.ask("n1", "POST", "/v1/raft/demote", api.RaftMember{ID: "n3"}), api.ReasonUnavailable)
	g.reregister("n2", func(n *clusterv1.Node) { n.Incarnation++ })
	into[api.Outcome](t, stop("n3", ""))
	passed.Store(int64(time.Minute))
	into[api.Outcome](t, stop("n2", "?dry_run=1"))
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n3/drain", `{"leave": true}`)) // as after SIGTERM
	wantReason(t, stop("n2", ""), api.ReasonUnavailable)
}

// fixedServers reports a fixed state of NATS.
type fixedServers struct{ state *api.NATS }

func (s fixedServers) State() *api.NATS                             { return s.state }
func (fixedServers) Counts(string) bool                             { return false }
func (fixedServers) Free(context.Context, string, bool, bool) error { return nil }
func (fixedServers) Expel(context.Context, string, bool) string     { return "" }

// TestQuorumOfNATS uses five healthy voters, so only JetStream can depend on a node.
func TestQuorumOfNATS(t *testing.T) {
	up := func(id string) api.NATSServer { return api.NATSServer{Node: id, Up: true} }
	single := []api.NATSStream{{Name: "HW_one", Replicas: 1, Copies: []api.StreamCopy{{Server: "n2"}}}}
	for _, c := range []struct {
		third      api.NATSServer
		streams    []api.NATSStream
		path, want string
		reason     api.Reason
	}{
		{api.NATSServer{Node: "n3"}, nil, "n2/restart", "JetStream", api.ReasonUnsafe},
		{api.NATSServer{Node: "n3"}, nil, "n2/remove", "JetStream", api.ReasonConflict},
		{api.NATSServer{Node: "n3"}, nil, "n3/remove", "", ""},
		{api.NATSServer{Node: "n3"}, nil, "n4/restart", "", ""},
		{up("removed"), nil, "n2/remove", "retry shortly", api.ReasonUnavailable},
		{up("n3"), single, "n2/restart", "HW_one", api.ReasonUnsafe},
		{up("n3"), single, "n3/restart", "", ""},
		{up("n3"), single, "n2/remove", "", ""},
	} {
		state := &api.NATS{Servers: []api.NATSServer{up("n1"), up("n2"), c.third}, Streams: c.streams}
		g := newRig(t, func(_ *admin.Config, d *admin.Deps) { d.Servers = fixedServers{state} },
			"n1", "n2", "n3", "n4", "n5")
		a := g.ask("n1", "POST", "/v1/nodes/"+c.path, map[string]bool{"force": strings.HasSuffix(c.path, "remove")})
		if c.reason == "" {
			into[api.Outcome](t, a)
		} else {
			wantMessage(t, a, c.reason, c.want)
		}
	}
}

func TestRestartNeedsAnotherNodeAndALeader(t *testing.T) {
	g := newRig(t, nil, "n1", "n2", "n3")
	for _, id := range []string{"n1", "n3"} {
		into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/"+id+"/drain", nil))
	}
	wantMessage(t, g.ask("n3", "POST", "/v1/nodes/n2/restart", nil), api.ReasonUnsafe, "take over the sessions")
	g.cluster.SetLeader("")
	wantMessage(t, g.ask("n3", "POST", "/v1/nodes/n3/restart", nil), api.ReasonNoLeader, `set "force" to true`)
	into[api.Outcome](t, g.ask("n3", "POST", "/v1/nodes/n3/restart", api.RestartNode{Force: true}))
}

func TestOmittedJitterHasItsDefault(t *testing.T) {
	g := newRig(t, nil, "n1")
	into[api.Outcome](t, g.ask("n1", "PUT", "/v1/config/health", `{"suspect_after": 4}`))
	if got := into[api.Ring](t, g.ask("n1", "GET", "/v1/ring", nil)).State.Health; !got.Jitter {
		t.Errorf("got %+v, want jitter", got)
	}
}
