package adminclient_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// TestLostResponse verifies that a change is resent after a lost response only if it is
// idempotent.
func TestLostResponse(t *testing.T) {
	for incarnation, want := range map[uint64]int32{0: 1, 7: 2} {
		var executed atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost && executed.Add(1) == 1 {
				panic(http.ErrAbortHandler)
			}
			_, _ = io.WriteString(w, "{}")
		}))
		defer server.Close()
		_, err := newClient(t, "http://127.0.0.1:1", server.URL).RestartNode(t.Context(), "n1", api.RestartNode{Incarnation: incarnation})
		if got := executed.Load(); got != want || errors.Is(err, adminclient.ErrUnknownOutcome) != (want == 1) {
			t.Errorf("incarnation %d: got %d executions and %v, want %d", incarnation, got, err, want)
		}
	}
}
