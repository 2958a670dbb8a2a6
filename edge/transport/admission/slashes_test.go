package admission

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestMergeSlashes(t *testing.T) {
	for target, want := range map[string]string{
		"//app/key?a=//":   "/app/key?a=//",
		"///ws//demo":      "/ws/demo",
		"//ws/demo/a%2Fb":  "/ws/demo/a%2Fb",
		"/ws/demo//a//b":   "/ws/demo//a//b",
		"/%2Fapp/key":      "/%2Fapp/key",
		"//":               "/",
		"//api":            "//api",
		"//%61pi/publish":  "//%61pi/publish",
		"//apps/1/events":  "//apps/1/events",
		"//up":             "/up",
		"/connection/sse/": "/connection/sse/",
	} {
		r := httptest.NewRequest(http.MethodGet, target, nil)
		MergeSlashes(r)
		if got := r.URL.RequestURI(); got != want {
			t.Errorf("%s: got %s, want %s", target, got, want)
		}
	}
}
