package centrifugoproxy

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"testing"
	"time"
)

func TestRedirectApprovesOnlyWhatTheBackendHasSeen(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil {
			http.Redirect(w, r, "/target?"+r.URL.RawQuery, status)
			return
		}
		io.WriteString(w, r.URL.Query().Get("body"))
	}))
	defer server.Close()
	pool := NewPool(noMetrics{}, func(string) func(error) { return func(error) {} })
	defer pool.Close()
	for _, c := range []struct {
		kind           Kind
		status, listed int
		body, want     string
	}{
		{Subscribe, 307, 0, `{}`, "approved"},
		{Publish, 308, 0, `{"result":{}}`, "approved"},
		{Connect, 307, 0, `{"result":{}}`, "approved"},
		{Connect, 301, 0, `{"result":{"user":"ann"}}`, "approved"},
		{Refresh, 301, 0, `{"result":{"expire_at":1}}`, "approved"},
		{RPC, 303, 0, `{"result":{"data":1}}`, "approved"},
		{Subscribe, 302, 0, `{"error":{"code":103}}`, "refused"},
		{Subscribe, 302, 0, `{}`, "failed"},
		{Subscribe, 301, 0, `{"result":{}}`, "failed"},
		{Publish, 303, 0, `{}`, "failed"},
		{Connect, 302, 0, `{}`, "failed"},
		{Connect, 302, 0, `{"result":{}}`, "failed"},
		{Connect, 302, 302, `{"result":{"user":"ann"}}`, "refused"},
		{Subscribe, 307, 307, `{}`, "refused"},
	} {
		p := &Proxy{
			Kind:     c.kind,
			URL:      fmt.Sprintf("%s/%d?body=%s", server.URL, c.status, url.QueryEscape(c.body)),
			Timeout:  time.Minute,
			Statuses: map[int]Response{c.listed: {Error: errPrivate}},
		}
		pool.Use([]*Proxy{p})
		outcome := make(chan string, 1)
		p.Send(Request{Tenant: "shop", User: "ann", Client: "1"}, func(r *Response, err error) {
			switch {
			case err != nil:
				outcome <- "failed"
			case r.IsRefusal():
				outcome <- "refused"
			default:
				outcome <- "approved"
			}
		})
		if got := <-outcome; got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
