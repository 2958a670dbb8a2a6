//go:build slow

package api

import (
	"bytes"
	"compress/gzip"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestRefusals(t *testing.T) {
	c := &cluster{}
	url, key, reader := serve(t, Config{}, c)
	publish := url + "/v1/publish"
	for _, call := range []struct {
		url, key, body string
		status         int
		want           string
		headers        []string
	}{
		{publish, "hwk_wrong", `{}`, 401, "no such key", nil},
		{publish, "", `{}`, 401, "missing API key", []string{"Authorization", ""}},
		{publish, key, `{}`, 403, "requests from browsers are not allowed", []string{"Origin", "https://example.org"}},
		{url + "/v1/publsh", key, `{}`, 404, "did you mean publish?", nil},
		{publish, key, `channel=news`, 400, "invalid JSON", nil},
		{publish, key, `{"chanel":"news"}`, 400, "did you mean channel?", nil},
		{publish, key, `<xml/>`, 415, "send JSON", []string{"Content-Type", "text/xml"}},
		{publish, key, `{"tenant":"de mo","channel":"news"}`, 400, "tenant", nil},
		{publish, key, `{"tenant":"demo","channel":"none"}`, 404, "unknown channel", nil},
		{publish, key, `{"tenant":"demo","channel":"none"}`, 404, "unknown channel",
			[]string{"Content-Type", "text/plain;charset=UTF-8"}},
		{publish, key, `{"tenant":"demo","data":1}`, 400, "channel is 0 bytes long", nil},
		{url + "/v1/presence", reader, `{"channel":"ne*ws"}`, 400, "must not contain wildcards", nil},
		{publish, key, `{"tenant":"demo","channel":"news","idempotency_key":"a b"}`, 400, "printable ASCII", nil},
		{publish, key, `{"tenant":"demo","channel":"news","data":"` + strings.Repeat("x", 1<<20) + `"}`,
			413, "too large", nil},
		{publish, key, `{"data":"` + strings.Repeat("x", MaxRequestBytes) + `"}`, 413, "the limit is", nil},
		{publish, key, zipped(t, MaxRequestBytes+1), 413, "larger", []string{"Content-Encoding", "gzip"}},
		{publish, reader, `{"channel":"news"}`, 403, `does not have the \"publish\" scope`, nil},
		{url + "/v1/presence", reader, `{"tenant":"other","channel":"news"}`, 403,
			`\"tenant\" field does not match`, nil},
		{url + "/v1/presence", reader, `{"channel":"news"}`, 200, "ann", nil},
		{url + "/v1/send", key, `{"tenant":"demo"}`, 400, `exactly one of \"user\" and \"session\"`, nil},
		{url + "/v1/batch", key, `{"commands":[{"history":{}}]}`, 400,
			"commands[0].history: unknown field; the valid fields are publish, send, disconnect, subscribe", nil},
		{url + "/v1/subscribe", key, `{"tenant":"demo","user":"ann"}`, 400, `\"channels\" contains 0 items`, nil},
		{url + "/v1/subscribe", key, `{"tenant":"demo","channels":["news"]}`, 400,
			`exactly one of \"user\" and \"session\"`, nil},
		{url + "/v1/subscribe", key, `{"tenant":"demo","user":"ann","channels":["none"]}`, 404, "unknown channel", nil},
		{url + "/v1/subscribe", reader, `{"user":"ann","channels":["news"]}`, 403,
			`does not have the \"users\" scope`, nil},
		{url + "/v1/refresh", key, `{"tenant":"demo","user":"ann"}`, 400,
			`at least one of \"expires_ms\" and \"claims\"`, nil},
		{url + "/v1/block", key, `{"tenant":"demo","user":"ann"}`, 400, `\"for_ms\" is 0; it must be between`, nil},
		{url + "/v1/block", key, `{"tenant":"demo","for_ms":1}`, 400, "user", nil},
		{url + "/v1/block", key, `{"tenant":"demo","user":"many","for_ms":1}`, 429, "too many are blocked", nil},
		{url + "/v1/channels", key, `{"tenant":"demo","pattern":"a*b"}`, 400, "pattern", nil},
		{url + "/v1/channels", key, `{"tenant":"demo","limit":1001}`, 400, "at most 1000", nil},
		{
			url + "/v1/batch",
			key,
			`{"commands":[{"publish":{"tenant":"demo","channel":"news","data":"not sent"}},{"block":{"for_ms":-1}}]}`,
			400,
			"commands[1].block.for_ms",
			nil,
		},
		{url + "/v1/broadcast", key, `{"tenant":"demo","channels":"news"}`, 400, "channels: must be an array", nil},
		{url + "/v1/broadcast", key, `{"tenant":"demo","channels":[]}`, 400, `\"channels\" contains 0 items`, nil},
		{url + "/v1/broadcast", key, `{"tenant":"demo","channels":["news",null]}`, 400, "channels[1]", nil},
		{url + "/v1/broadcast", key, `{"tenant":"demo","channels":["news"],"tags":{"a b":1}}`, 400, "a b", nil},
		{url + "/v1/broadcast", key, `{"tenant":"demo","channels":["news"],"sender":{"user":"a\nb"}}`,
			400, "sender: user", nil},
		{url + "/v1/count", key, `{"tenant":"demo","channels":[]}`, 400, `\"channels\" contains 0 items`, nil},
		{url + "/v1/unsubscribe", key, `{"tenant":"demo","user":"ann\u0000s1","channels":["news"]}`, 400,
			"control characters", nil},
		{url + "/v1/disconnect", key, `{"tenant":"demo","user":"ann\n"}`, 400, "control characters", nil},
		{url + "/v1/disconnect", key, `{"tenant":"demo","session":"a/b"}`, 400, "session", nil},
		{url + "/v1/refresh", key, `{"tenant":"demo","user":"ann","expires_ms":1e30}`, 400, "expires_ms", nil},
		{url + "/v1/refresh", key, `{"tenant":"demo","user":"ann","claims":"admin"}`, 400, "claims", nil},
		{url + "/v1/block", key, `{"tenant":"demo","user":"ann","for_ms":18446744073709551615}`, 400, "366 days", nil},
		{url + "/v1/block", key, `{"tenant":"demo","user":1.5,"for_ms":1}`, 400, "user", nil},
		{url + "/v1/sessions", key, `{"tenant":"demo","user":"` + strings.Repeat("x", 256) + `"}`, 400,
			"user is 256 bytes long", nil},
		{url + "/v1/channels", key, `{"tenant":"demo","after":"` + strings.Repeat("x", 256) + `"}`, 400,
			`\"after\" is too long (256 bytes)`, nil},
		{url + "/v1/channels", key, `{"tenant":"demo","limit":4294967295}`, 400, "at most 1000", nil},
		{url + "/v1/history", key, `{"tenant":"demo","channel":"news","limit":-1}`, 400, "limit", nil},
		{url + "/v1/history", key, `{"tenant":"demo","channel":"news","since":{"seq":1},"before":{"seq":2}}`, 400,
			`\"before\" and \"since\"`, nil},
		{url + "/v1/history", key, `{"tenant":"demo","channel":"news","filter":{"region":null}}`, 400, "region", nil},
		{url + "/v1/history", key, `{"tenant":"demo","channel":"news","filter":{"region":[]}}`, 400, "region", nil},
		{url + "/v1/batch", key, `{"commands":[]}`, 400, "between 1 and 1000", nil},
		{url + "/v1/sessions", key, `{"tenant":"demo","user":"broken"}`, 500, "the node's log", nil},
	} {
		status, got := post(t, call.url, call.key, call.body, call.headers...)
		if status != call.status || !strings.Contains(got, call.want) || strings.Contains(got, "secret") {
			t.Errorf("%s %.60s: got %d %s, want %d %q", call.url, call.body, status, got, call.status, call.want)
		}
	}
	if slices.ContainsFunc(c.noted(&c.published), func(p string) bool { return strings.Contains(p, "not sent") }) {
		t.Error("a command of a malformed batch was executed")
	}
	want := "unknown " + http.StatusText(http.StatusNotFound)
	if !slices.Contains(c.calls, want) || c.calls[0] != "publish "+http.StatusText(http.StatusUnauthorized) {
		t.Errorf("counted %q", c.calls)
	}
}

// zipped returns a small gzip body that decompresses to n bytes.
func zipped(t *testing.T, n int) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(bytes.Repeat([]byte(" "), n))
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
