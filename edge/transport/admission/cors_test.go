package admission

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAllowPage(t *testing.T) {
	const app = "https://app.example.org"
	for _, tt := range []struct {
		origins, pass        []string
		origin, site         string
		allowed, credentials bool
	}{
		{[]string{app}, []string{"Cookie"}, app, "", true, true},
		{[]string{app}, []string{"Cookie"}, "https://other.example", "", false, false},
		{[]string{"*", app}, []string{"Cookie"}, app, "", true, true},
		{[]string{"*", app}, []string{"Cookie"}, "https://other.example", "", true, false},
		{[]string{"null"}, []string{"X-User"}, "null", "", true, false},
		{[]string{"*"}, []string{"Host", "traceparent"}, app, "", true, true},
		{nil, []string{"Cookie"}, "http://example.com", "", true, true},
		{nil, []string{"Cookie"}, "", "same-origin", true, false},
		{nil, []string{"Cookie"}, "", "cross-site", false, false},
	} {
		a := New(Config{Limits: Limits{Origins: tt.origins}, PassHeaders: tt.pass}, uncounted{}, slog.New(slog.DiscardHandler))
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ws/demo", nil)
		r.Header.Set("Origin", tt.origin)
		r.Header.Set("Sec-Fetch-Site", tt.site)
		allowed, h := a.AllowOrigin(w, r), w.Header()
		if allowed != tt.allowed || (h.Get("Access-Control-Allow-Credentials") == "true") != tt.credentials || (h.Get("Access-Control-Allow-Origin") != "") != (tt.allowed && tt.origin != "") {
			t.Errorf("%+v: got %v and %v", tt, allowed, h)
		}
	}
}
