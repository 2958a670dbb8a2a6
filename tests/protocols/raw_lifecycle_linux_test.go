//go:build slow

package protocols

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"hawser/cluster/peer/peertest"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestRawRenewal(t *testing.T) {
	t.Parallel()
	n, b := startRaw(t, "--edge.ping_interval=4m")
	s := n.open("demo/text", `{"user":"ann","expires_ms":16000}`)
	expiry := time.Now().Add(16 * time.Second)
	s.say(`{"subscribe":["asked"]}`, "ready").want("ready") // the backend has no valid response to the subscribe hook
	b.isDown.Store(true)
	testkit.Eventually(t, "a renewal has failed", func() bool { return b.failed.Load() > 0 })
	b.isDown.Store(false)
	testkit.Eventually(t, "the connection has outlived its first login", func() bool {
		s.say("open").want("open")
		return time.Since(expiry) > 2*time.Second
	})
	b.isDown.Store(true)
	s.want("close 1013 token_expired")
}

func TestRawWebhooksAndShutdown(t *testing.T) {
	t.Parallel()
	var events sync.Map
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e struct {
			Type string
			Data struct{ User, Cause string }
		}
		json.NewDecoder(r.Body).Decode(&e)
		events.Store(strings.TrimSpace(e.Type+" "+e.Data.User+" "+e.Data.Cause), true)
	}))
	t.Cleanup(receiver.Close)
	n := startRawNode(t, harness.Setup{
		Config: fmt.Sprintf(rawConfig+"webhooks: [{name: app, url: %q, secrets: [whsec_%s]}]",
			startRawBackend(t).URL, receiver.URL, strings.Repeat("YWJj", 11)),
	})
	testkit.Eventually(t, "the webhook has started", func() bool {
		n.open("demo/text", `{"user":"probe"}`).Close()
		_, ok := events.Load("session.opened probe")
		return ok
	})
	s := n.open("demo/text", "")
	n.open("demo/text", `{"user":"bob"}`).say(`{"close":{}}`).want("close 1000 ")
	n.open("demo/text", "{}").say(`{"user":"late"}`, `{"close":{}}`).want("close 1000 ")
	for _, want := range []string{"session.opened ann", "session.closed bob kicked", "session.closed late kicked"} {
		testkit.Eventually(t, "the receiver has "+want, func() bool { _, ok := events.Load(want); return ok })
	}
	n.Signal(syscall.SIGTERM)
	s.want("close 1012 shutdown")
	s.Close()
	if code := n.Exit(); code != 0 {
		t.Errorf("the node has exited with code %d, want 0", code)
	}
}

func TestRawOverHTTP3(t *testing.T) {
	t.Parallel()
	files := peertest.NewCA(t).Files(t, "edge")
	n, _ := startRaw(t, "--edge.http3=on", "--edge.tls_cert_file="+files.Cert, "--edge.tls_key_file="+files.Key)
	ctx := testkit.Context(t)
	conn, err := quic.DialAddr(ctx, n.Edge,
		&tls.Config{InsecureSkipVerify: true, NextProtos: []string{http3.NextProtoH3}}, nil)
	n.must(err)
	defer conn.CloseWithError(0, "")
	client := new(http3.Transport).NewClientConn(conn)
	open := func(decision string, want int) io.ReadWriter {
		request, err := http.NewRequest(http.MethodConnect,
			"https://"+n.Edge+"/ws/demo/text?"+url.QueryEscape(decision), nil)
		n.must(err)
		request.Proto = "websocket"
		request.Header.Set("Sec-WebSocket-Version", "13")
		stream, err := client.OpenRequestStream(ctx)
		n.must(err)
		n.must(stream.SetDeadline(time.Now().Add(testkit.Patience)))
		n.must(stream.SendRequestHeader(request))
		response, err := stream.ReadResponse()
		n.must(err)
		if response.StatusCode != want {
			t.Fatalf("the decision %s gives status %d, want %d", decision, response.StatusCode, want)
		}
		return stream
	}
	open(`{"error":{"code":401}}`, 401)
	s, got := open("{}", 200), make([]byte, 4)
	_, err = io.WriteString(s, "\x81\x82\x00\x00\x00\x00hi")
	n.must(err)
	if _, err := io.ReadFull(s, got); string(got) != "\x81\x02hi" {
		t.Errorf("got %q and the error %v, want a text frame with the echo", got, err)
	}
}
