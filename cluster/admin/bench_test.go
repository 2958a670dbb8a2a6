package admin_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
)

// endpoint serves the admin API of one node of an in-memory cluster.
func endpoint(b *testing.B, cluster *admintest.Cluster, id string) (*admin.Server, *httptest.Server) {
	b.Helper()
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = id, "127.0.0.1:0"
	transport := &http.Transport{MaxIdleConnsPerHost: 8}
	deps := cluster.Member(id).Deps()
	deps.Forward = transport
	s, err := admin.Open(b.Context(), cfg, deps)
	if err != nil {
		b.Fatal(err)
	}
	server := httptest.NewServer(s)
	cluster.SetAdminURL(id, server.URL)
	b.Cleanup(func() {
		_ = s.Close()
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	return s, server
}

// BenchmarkRequest measures a read and a change without the network or Raft. It also
// measures forwarding to the leader over loopback.
func BenchmarkRequest(b *testing.B) {
	cluster := admintest.New("n1", "n2", "n3")
	leader, _ := endpoint(b, cluster, "n1")
	follower, _ := endpoint(b, cluster, "n2")
	for _, c := range []struct {
		name, method, path, body string
		handler                  http.Handler
	}{
		{"read", "GET", "/v1/nodes", "", leader},
		{"change", "POST", "/v1/freeze", `{"reason":"x"}`, leader},
		{"dry-run", "PUT", "/v1/nodes/n2/weight?dry_run=1", `{"weight":50}`, leader},
		{"forwarded", "GET", "/v1/nodes", "", follower},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r := httptest.NewRequest(c.method, c.path, strings.NewReader(c.body))
				r.Host = "127.0.0.1"
				r.Header.Set("Content-Type", "application/json")
				w := httptest.NewRecorder()
				c.handler.ServeHTTP(w, r)
				if w.Code != 200 {
					b.Fatalf("got %d %s", w.Code, w.Body)
				}
			}
		})
	}
}

// BenchmarkLongPolls measures one change that wakes 1000 long polls.
func BenchmarkLongPolls(b *testing.B) {
	cluster := admintest.New("n1")
	s, _ := endpoint(b, cluster, "n1")
	for n := uint64(1); b.Loop(); n++ {
		path := "/v1/ring?wait=30s&from=" + text(cluster.View().State.GetModifyIndex())
		var asked, answered sync.WaitGroup
		for range 1000 {
			asked.Add(1)
			answered.Go(func() {
				r := httptest.NewRequest("GET", path, nil)
				r.Host = "127.0.0.1"
				r.Header.Set("Accept", "application/x-protobuf")
				asked.Done()
				s.ServeHTTP(httptest.NewRecorder(), r)
			})
		}
		asked.Wait()
		cluster.SetAdminURL("n1", "http://127.0.0.1:"+text(n%60_000+1))
		answered.Wait()
	}
}
