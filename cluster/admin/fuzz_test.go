package admin_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
)

// FuzzRequest verifies that no request causes an internal error or an error that is missing
// from api.Reasons.
func FuzzRequest(f *testing.F) {
	for _, seed := range [][4]string{
		{"PUT", "/v1/nodes/n2/weight?dry_run=1", `{"weight":50}`, `"3"`},
		{"POST", "/v1/ring/simulate", `{"changes":[{"op":"add","node":"n9","weight":10000},{"op":"drain","node":"n1"}]}`, ""},
		{"POST", "/v1/nodes/n1/drain", `{"rate":4294967295,"timeout_seconds":4294967295}`, "*"},
		{"POST", "/v1/rebalance", `{"transfers":[{"from":"n1","to":"n1","sessions":0}]}`, ""},
		{"POST", "/v1/raft/join", `{"node":{"id":"x","incarnation":1},"token":"hwj_a_b"}`, ""},
		{"POST", "/v1/tokens", `{"uses":0,"ttl_seconds":1}`, ""},
		{"PUT", "/v1/pins", `{"tenant":"a","session":"b","node":"n1"}`, ""},
		{"PUT", "/v1/config/ring", `{"points_per_weight_100":4294967295,"max_points":4294967295}`, ""},
		{"GET", "/v1/ring/lookup?tenant=a&session=b&n=99", "", ""},
		{"GET", "/v1/explain?tenant=a&session=b", "", ""},
		{"DELETE", "/v1/tokens/x", "", ""},
		{"GET", "/v1//nodes/../ring", "", ""},
	} {
		f.Add(seed[0], seed[1], seed[2], seed[3])
	}
	f.Fuzz(func(t *testing.T, method, target, body, match string) {
		r, err := http.NewRequest(method, "http://127.0.0.1/", strings.NewReader(body))
		if err != nil {
			return // net/http would have rejected this request
		}
		u, err := r.URL.Parse(target)
		if err != nil || strings.Contains(target, "wait=") || strings.Contains(u.Path, "/events") {
			return // these requests may block for a long time
		}
		r.URL = u
		r.Host = "127.0.0.1"
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("If-Match", match)
		checkAnswer(t, r)
	})
}

func checkAnswer(t *testing.T, r *http.Request) {
	t.Helper()
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = "n1", "127.0.0.1:0"
	s, err := admin.Open(t.Context(), cfg, admintest.New("n1", "n2").Member("n1").Deps())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	if w.Code < 400 || !strings.HasPrefix(r.URL.Path, "/v1/") {
		return
	}
	var failure api.Failure
	if err := json.Unmarshal(w.Body.Bytes(), &failure); err != nil || failure.Error.Reason.Info().Status != w.Code || w.Code == 500 {
		t.Errorf("%s %s: got %d %s", r.Method, r.URL, w.Code, w.Body)
	}
}
