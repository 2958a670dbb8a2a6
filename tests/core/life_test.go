//go:build slow

package core

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/backup"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestLifeOverHTTP manages a cluster with nothing but HTTP requests and their defaults. The harness only starts and
// kills processes. Clients must receive every message of a backend once and in order throughout.
func TestLifeOverHTTP(t *testing.T) {
	t.Parallel()
	testkit.ExpectNodes(t, 5)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  1,
		Config: config + `  - {pattern: "olds.>", subscribe: allow, publish: allow, publish_to: channel}`,
		// The NATS server of a removed node reports that JetStream is disabled.
		Errors: append([]string{"nats server"}, harness.EvictionErrors...),
	})
	o, channels := operator{c}, harness.ChannelNames(2)
	crowd := c.Gather(10, channels)
	stored := storedTraffic{crowd, harness.StartPublisher(t, c.Node("n1").NATS, channels, 40*time.Millisecond)}
	step := func(name string, do func()) {
		began := time.Now()
		do()
		crowd.AwaitNews(stored.publisher)
		t.Logf("%s: %v", name, harness.Since(began))
	}

	step("grow", func() {
		for range 4 {
			var token api.CreatedToken
			o.must("POST", "/v1/tokens", "", &token)
			c.Secret = token.Secret
			c.Join(1)
		}
		o.awaitCores("n1", "n2", "n3")
	})
	step("replace a failed core node", func() {
		c.Crash(c.Node("n3"))
		o.wantRefusal("/v1/raft/demote", `{"id": "n2"}`, api.ReasonConflict)
		o.wantRefusal("/v1/nodes/n2/prepare-stop", "", api.ReasonUnsafe)
		o.wantRefusal("/v1/nodes/n2/remove", `{"force": true}`, api.ReasonConflict)
		await(o, "/v1/nodes/n3", func(n api.Node) bool { return n.State == "down" })
		o.must("POST", "/v1/nodes/n3/remove", "", nil)
		o.awaitCores("n1", "n2", "n4")
	})
	step("change a rule", func() {
		var settings api.SettingsDocument
		o.must("POST", "/v1/settings-export", "", &settings)
		body, err := json.Marshal(map[string]string{"text": strings.Replace(settings.Text, "olds.>", "news.>", 1)})
		if err != nil {
			t.Fatal(err)
		}
		o.must("POST", "/v1/settings", string(body), nil)
		reader := harness.DialSDK(t, c.Node("n5").Process, client.Config{})
		defer reader.Close(t.Context())
		if err := reader.Publish(testkit.Context(t), "news.1", []byte("1")); err != nil {
			t.Errorf("the new rule is not in effect: %v", err)
		}
	})
	step("replace a running core node", func() {
		o.must("PUT", "/v1/cluster/core", `{"preferred": ["n1", "n4", "n5"]}`, nil)
		o.awaitCores("n1", "n4", "n5")
		o.retire("n2")
	})
	step("drain", func() {
		o.drain("n1")
		o.must("POST", "/v1/nodes/n1/undrain", "", nil)
	})
	step("back up", func() {
		saved, err := backup.Verify(bytes.NewReader(o.must("POST", "/v1/backup", "", nil)))
		hasHistory := func(s api.BackupStream) bool { return strings.Contains(s.Name, "room") && s.Messages > 0 }
		if err != nil || !slices.ContainsFunc(saved.Streams, hasHistory) {
			t.Errorf("got the backup %+v and %v, want the history", saved, err)
		}
	})
	step("shrink", func() {
		o.retire("n4")
		o.retire("n5")
		o.awaitCores("n1")
		o.wantRefusal("/v1/nodes/n1/remove", `{"force": true}`, api.ReasonConflict)
	})
	stored.check()
}

// An operator sends plain HTTP requests to the first node of a cluster.
type operator struct{ *harness.Cluster }

// send repeats a request while its error is temporary, and returns the body of the last response or its error.
func (o operator) send(method, path, body string) (response []byte, refusal *api.Error) {
	o.T.Helper()
	key := rand.Text()
	testkit.PollFor(harness.DrainTime, func() bool {
		url := "http://" + o.Nodes[0].Process.Admin + path
		request, err := http.NewRequestWithContext(o.T.Context(), method, url, strings.NewReader(body))
		if err != nil {
			o.T.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Idempotency-Key", key)
		r, err := harness.Web.Do(request)
		if err != nil {
			o.T.Fatal(err)
		}
		defer r.Body.Close()
		var failure api.Failure
		if response, err = io.ReadAll(r.Body); err == nil && r.StatusCode != http.StatusOK {
			err = json.Unmarshal(response, &failure)
		}
		if err != nil {
			o.T.Fatalf("%s %s: %v", method, path, err)
		}
		if refusal = nil; r.StatusCode != http.StatusOK {
			refusal = &failure.Error
		}
		return !failure.Error.Temporary
	})
	return response, refusal
}

// must returns the response to a request that has to succeed, and decodes it unless into is nil.
func (o operator) must(method, path, body string, into any) []byte {
	o.T.Helper()
	response, refusal := o.send(method, path, body)
	if refusal != nil {
		o.T.Fatalf("%s %s: %v", method, path, refusal)
	}
	if into != nil {
		if err := json.Unmarshal(response, into); err != nil {
			o.T.Fatalf("%s %s: %v", method, path, err)
		}
	}
	return response
}

func (o operator) wantRefusal(path, body string, want api.Reason) {
	o.T.Helper()
	if response, refusal := o.send("POST", path, body); refusal == nil || refusal.Reason != want {
		o.T.Fatalf("POST %s: got %s, want %s", path, response, want)
	}
}

// await reads a path until the response meets a condition.
func await[T any](o operator, path string, isDone func(T) bool) {
	o.T.Helper()
	var last []byte
	if !testkit.PollFor(harness.DrainTime, func() bool {
		var value T
		last = o.must("GET", path, "", &value)
		return isDone(value)
	}) {
		o.T.Fatalf("GET %s: still got %s", path, last)
	}
}

// awaitCores waits until the given nodes are the core nodes and the voters, with full failure tolerance.
func (o operator) awaitCores(want ...string) {
	o.T.Helper()
	await(o, "/v1/cluster/core", func(s api.CoreStatus) bool { return s.Pending == "" && slices.Equal(s.Nodes, want) })
	await(o, "/v1/raft/servers", func(group api.RaftServers) bool {
		return !slices.ContainsFunc(group.Servers, func(s api.RaftServer) bool {
			return s.Voter != slices.Contains(want, s.ID)
		})
	})
	await(o, "/v1/cluster", func(c api.Cluster) bool { return c.Survives != nil && *c.Survives == len(want)/2 })
}

func (o operator) drain(id string) {
	o.T.Helper()
	o.must("POST", "/v1/nodes/"+id+"/drain", "", nil)
	await(o, "/v1/nodes/"+id+"/drain", func(p api.DrainProgress) bool { return p.Known && p.Pending == 0 })
}

// retire takes a node out of the load balancer, drains it and removes it.
func (o operator) retire(id string) {
	o.T.Helper()
	o.Node(id).Up, o.Node(id).ExitChecked = false, true // a removed node exits with an error by itself
	o.Front.Route(id, "")
	o.drain(id)
	o.must("POST", "/v1/nodes/"+id+"/remove", "", nil)
}
