package adminserver

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/admin/api"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/proto/support/refusals"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

func TestDisabledAPIExplainsItself(t *testing.T) {
	sv := &Server{env: component.Env{Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry()}}
	handler := sv.adminServer(config.Default()).Handler
	for _, path := range []string{"/v1/nodes", "/console", "/console/"} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		var got api.Failure
		err := json.Unmarshal(response.Body.Bytes(), &got)
		isRefused := response.Code == http.StatusForbidden && got.Error.Reason == api.ReasonForbidden
		if err != nil || !isRefused || !strings.Contains(got.Error.Message, "admin.tokens") {
			t.Errorf("%s: got %d %s, want an API error that names admin.tokens", path, response.Code, response.Body)
		}
	}
}

func TestClientOnAdminPort(t *testing.T) {
	var log strings.Builder
	mux := http.NewServeMux()
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("served")) })
	handler := explainWrongPort(mux, refusals.NewLog(slog.New(slog.NewTextHandler(&log, nil))))
	for _, c := range []struct {
		path, upgrade, body string
		lines               int
	}{
		{"/v1/events", "websocket", "served", 0},
		{"/favicon.ico", "", "page not found", 0},
		{"/app/hunter2?token=hunter2", "WebSocket", "edge.listen", 1},
		{"/ws/demo", "", "edge.listen", 1},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, c.path, nil)
		r.Header.Set("Upgrade", c.upgrade)
		handler.ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%s: got the response %q, want %q", c.path, w.Body, c.body)
		}
		if got := log.String(); strings.Count(got, refusals.Message) != c.lines || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got the log %q, want %d lines without the path", c.path, got, c.lines)
		}
	}
}
