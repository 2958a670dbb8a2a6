package hooks

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRedirectKeepsCredentialsOnTheHost(t *testing.T) {
	for _, c := range []struct {
		chain []string
		want  string
	}{
		{[]string{"http://app/a", "http://app/a/"}, "kept"},
		{[]string{"http://app:80/a", "https://APP/a"}, "kept"},
		{[]string{"http://app/a", "http://sub.app/a"}, "removed"},
		{[]string{"http://app/a", "http://other/a", "http://app/b"}, "removed"},
		{[]string{"https://app/a", "http://app/a"}, "refused"},
	} {
		var requests []*http.Request
		for _, url := range c.chain {
			requests = append(requests, httptest.NewRequest(http.MethodPost, url, nil))
		}
		next, got := requests[len(requests)-1], "kept"
		next.Header = http.Header{
			"X-Token":      {"secret"},
			"Referer":      {"http://app/a?key=secret"},
			"Content-Type": {"application/json"},
		}
		if checkRedirect(next, requests[:len(requests)-1]) != nil {
			got = "refused"
		} else if len(next.Header) == 1 && next.Header.Get("Content-Type") != "" {
			got = "removed"
		}
		if got != c.want {
			t.Errorf("%v: the credentials were %s, want %s", c.chain, got, c.want)
		}
	}
}
