//go:build slow

package releases

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/centrifugal/centrifuge-go"
	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/client"
	"hawser/edge/client/httpstream"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// connectClients connects one client of each kind to n over TLS, and subscribes it to the feeds.
func (tr *traffic) connectClients(n, other *formedNode, token string) {
	tr.connectSDK(n, "Go SDK with protobuf", token, client.Proto)
	tr.connectSDK(n, "Go SDK with JSON", token, client.JSON)
	tr.connectCentrifugo(n, "Centrifugo with protobuf", centrifuge.NewProtobufClient)
	tr.connectCentrifugo(n, "Centrifugo with JSON", centrifuge.NewJsonClient)
	tr.connectProtobuf(n, token)
	tr.connectJSON(n, "JSON", token, nil)
	tr.connectJSON(n, "HTTP fallback", token, tr.dialFallback(other))
	tr.connectEventStream(n, token)
	tr.connectPusher(n)
	tr.connectRaw(n)
}

func (tr *traffic) connectSDK(n *formedNode, kind, token string, protocol client.Protocol) *client.Client {
	receive, fail := tr.addClient(kind + " on " + n.id)
	var isSubscribed atomic.Bool
	c := harness.DialSDK(tr.t, nil, client.Config{
		URL:            "wss://" + n.edge() + "/ws/demo",
		TLS:            tr.cluster.tls,
		Token:          harness.TokenFunc(token),
		Protocol:       protocol,
		CommandTimeout: testkit.Patience,
		OnGap:          func(_ context.Context, gap client.Gap) error { fail(fmt.Errorf("gap: %+v", gap)); return nil },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if isSubscribed.Load() {
				fail(errors.New("the SDK has opened another socket"))
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})
	for _, channel := range feedChannels {
		_, err := c.Subscribe(testkit.Context(tr.t), channel,
			func(_ context.Context, p client.Publication) { receive(string(p.Data)) })
		must(tr.t, err)
	}
	isSubscribed.Store(true)
	tr.closers = append(tr.closers, func() { _ = c.Close(context.Background()) }) // DialSDK checks this again
	return c
}

func (tr *traffic) connectCentrifugo(
	n *formedNode, kind string, create func(string, centrifuge.Config) *centrifuge.Client,
) {
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "reader"}).
		SignedString([]byte(harness.Secret + "-too"))
	must(tr.t, err)
	receive, fail := tr.addClient(kind + " on " + n.id)
	c := create("wss://"+n.edge()+"/connection/websocket", centrifuge.Config{
		Token: token, TLSConfig: tr.cluster.tls, HandshakeTimeout: testkit.Patience, ReadTimeout: testkit.Patience,
		WriteTimeout: testkit.Patience, MaxServerPingDelay: testkit.Patience,
	})
	tr.closers = append(tr.closers, c.Close)
	c.OnError(func(e centrifuge.ErrorEvent) { fail(e.Error) })
	must(tr.t, c.Connect())
	for _, channel := range feedChannels {
		s, err := c.NewSubscription(channel)
		must(tr.t, err)
		var subscriptions atomic.Int32
		s.OnPublication(func(p centrifuge.PublicationEvent) { receive(string(p.Data)) })
		s.OnSubscribed(func(centrifuge.SubscribedEvent) {
			if subscriptions.Add(1) > 1 {
				fail(errors.New("the client has subscribed again"))
			}
		})
		must(tr.t, s.Subscribe())
		testkit.Eventually(tr.t, kind+" is subscribed", func() bool { return subscriptions.Load() > 0 })
	}
}

func (tr *traffic) dial(n *formedNode, path string, cfg wsclient.Config) *wsclient.Socket {
	cfg.TLS = tr.cluster.tls
	return harness.DialSocket(tr.t, "wss://"+n.edge()+path, cfg)
}

// isNotice reports whether a message is one that a client without an SDK may ignore.
func isNotice(message string) bool {
	return strings.HasPrefix(message, `{"degraded"`) || strings.HasPrefix(message, `{"move"`) ||
		harness.IsMoveMark(message)
}

// ask sends a text message and waits for its response.
func ask(t *testing.T, s *wsclient.Socket, want, format string, args ...any) {
	t.Helper()
	must(t, s.Send(format, args...))
	_, err := s.Expect(want, isNotice)
	must(t, err)
}

// listen records the messages of a socket, whose end is a fault.
func (tr *traffic) listen(n *formedNode, kind string, s *wsclient.Socket) {
	receive, fail := tr.addClient(kind + " on " + n.id)
	must(tr.t, s.SetReadDeadline(time.Time{}))
	tr.closers = append(tr.closers, s.Listen(func(message string) {
		if strings.Contains(message, `"pusher:ping"`) {
			_ = s.Send(`{"event":"pusher:pong","data":{}}`) // a failure also fails the next read
		}
		receive(message)
	}, fail))
}

// connectJSON uses a WebSocket, or the HTTP fallback if dial is set.
func (tr *traffic) connectJSON(n *formedNode, kind, token string, dial func(_, _ string) (net.Conn, error)) {
	cfg := wsclient.Config{Subprotocols: []string{"hawser.v1.json"}, Split: wsclient.SplitArray, Dial: dial}
	var s *wsclient.Socket
	if dial == nil {
		s = tr.dial(n, "/ws/demo", cfg)
	} else {
		s = harness.DialSocket(tr.t, "ws://"+n.edge()+"/ws/demo", cfg) // the transport adds TLS
	}
	ask(tr.t, s, `{"id":1,"connected"…`, `{"id":1,"connect":{"token":%q}}`, token)
	for _, channel := range feedChannels {
		ask(tr.t, s, `{"id":2,"subscribed"…`, `{"id":2,"subscribe":{"channel":%q}}`, channel)
	}
	tr.listen(n, kind, s)
}

// dialFallback returns a dialer for an event stream whose commands arrive at another node.
func (tr *traffic) dialFallback(commands *formedNode) func(_, _ string) (net.Conn, error) {
	var isOpen atomic.Bool
	transport := &http.Transport{
		TLSClientConfig: tr.cluster.tls,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if isOpen.Swap(true) {
				address = commands.edge()
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	tr.t.Cleanup(transport.CloseIdleConnections)
	return func(_, _ string) (net.Conn, error) {
		return httpstream.Dial(httpstream.Config{Transport: transport, TLS: true, MaxMessageBytes: 1 << 20}), nil
	}
}

func (tr *traffic) connectProtobuf(n *formedNode, token string) {
	s := tr.dial(n, "/ws/demo", wsclient.Config{Subprotocols: []string{"hawser.v1.proto"}})
	call := func(command *clientv1.ClientMessage) {
		must(tr.t, s.SendBinary(codec.AppendClient(nil, codec.Proto, command)))
		for isAnswered := false; !isAnswered; {
			frame, err := s.Next()
			must(tr.t, err)
			messages, err := codec.DecodeServer(codec.Proto, []byte(frame))
			must(tr.t, err)
			isAnswered = slices.ContainsFunc(messages, func(m *clientv1.ServerMessage) bool { return m.GetId() == 1 })
		}
	}
	call(&clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{Token: token}}})
	for _, channel := range feedChannels {
		subscribe := &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: channel}}
		call(&clientv1.ClientMessage{Id: 1, Body: subscribe})
	}
	tr.listen(n, "protobuf", s)
}

func (tr *traffic) connectPusher(n *formedNode) {
	s := tr.dial(n, "/app/shop?protocol=7", wsclient.Config{})
	_, err := s.Expect(`{"event":"pusher:connection_established"…`, isNotice)
	must(tr.t, err)
	for _, channel := range feedChannels {
		ask(tr.t, s, `{"event":"pusher_internal:subscription_succeeded"…`,
			`{"event":"pusher:subscribe","data":{"channel":%q}}`, channel)
	}
	tr.listen(n, "Pusher", s)
}

// connectRaw has the backend subscribe a client of a raw path.
func (tr *traffic) connectRaw(n *formedNode) {
	user := "raw-" + n.id
	header := wsclient.Header("Authorization", "Bearer "+tr.token(tr.secret, "demo", user))
	tr.listen(n, "raw", tr.dial(n, "/ws/demo/feeds", wsclient.Config{Header: header}))
	wantSoon(tr.t, "subscribing the raw client", `"sessions":1`, func() string {
		return tr.call(n, tr.key.key, "subscribe", `{"tenant":"demo","user":%q,"channels":["%s"]}`,
			user, strings.Join(feedChannels, `","`))
	})
}

func (tr *traffic) connectEventStream(n *formedNode, token string) {
	receive, fail := tr.addClient("event stream on " + n.id)
	request, err := http.NewRequest(http.MethodGet,
		"https://"+n.edge()+"/ws/demo?channel="+strings.Join(feedChannels, "&channel="), nil)
	must(tr.t, err)
	request.Header = wsclient.Header("Accept", "text/event-stream", "Authorization", "Bearer "+token)
	response, err := (&http.Transport{TLSClientConfig: tr.cluster.tls}).RoundTrip(request)
	must(tr.t, err)
	var reading sync.WaitGroup
	var subscribed atomic.Int32
	tr.closers = append(tr.closers, func() { response.Body.Close(); reading.Wait() })
	reading.Go(func() {
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			subscribed.Add(int32(strings.Count(lines.Text(), `"subscribed"`)))
			receive(lines.Text())
		}
		fail(fmt.Errorf("the stream has ended: %v", lines.Err()))
	})
	testkit.Eventually(tr.t, "the event stream is subscribed", func() bool {
		return int(subscribed.Load()) == len(feedChannels)
	})
}
