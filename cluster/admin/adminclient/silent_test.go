package adminclient_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// TestAnswerAmongSilence verifies that the client returns the response of the only live
// node rather than the connection errors of the two dead nodes.
func TestAnswerAmongSilence(t *testing.T) {
	alive := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.Write([]byte(`{"error":{"code":503,"reason":"no_leader","message":"n3 knows no leader","temporary":true}}`))
	}))
	defer alive.Close()
	var dead [2]string
	for i := range dead {
		server := httptest.NewServer(http.NotFoundHandler())
		dead[i] = server.URL
		defer server.Close()
		server.Listener.Close()
	}
	for _, urls := range [][]string{{dead[0], dead[1], alive.URL}, {alive.URL, dead[0], dead[1]}} {
		c, err := adminclient.New(adminclient.Config{URLs: urls, Attempts: 5, Pause: time.Millisecond, HTTP: alive.Client()})
		if err != nil {
			t.Fatal(err)
		}
		var refused *api.Error
		if _, err := c.Freeze(t.Context(), "test"); !errors.As(err, &refused) || refused.Reason != api.ReasonNoLeader {
			t.Errorf("got %v, want no_leader", err)
		}
	}
}
