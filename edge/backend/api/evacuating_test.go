package api

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestEvacuatingClosesConnections(t *testing.T) {
	for _, evacuating := range []bool{false, true} {
		s := New(Config{MaxCalls: 1, MaxPublications: 1, MaxSends: 1, MaxPendingBytes: 1 << 20},
			Deps{Logger: slog.New(slog.DiscardHandler), Evacuating: func() bool { return evacuating }}, Access{})
		server := httptest.NewUnstartedServer(nil)
		server.Config = s.http
		server.Start()
		response, err := server.Client().Get(server.URL + shortPath + "openapi.json")
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK || response.Close != evacuating {
			t.Errorf("evacuating %v: got status %d and close %v", evacuating, response.StatusCode, response.Close)
		}
		server.Close()
	}
}
