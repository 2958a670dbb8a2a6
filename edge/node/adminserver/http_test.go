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
