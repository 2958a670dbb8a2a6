//go:build slow

package routes

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/gorilla/websocket"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/backend/route/shoptest"
	"hawser/edge/client"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// section returns the manual page about gRPC services.
func section(t *testing.T) string {
	t.Helper()
	return harness.MustRead(t, "../../deploy/manual/optional/grpc-services/README.md")
}

// block returns the first code block of the given kind.
func block(t *testing.T, text, kind string) string {
	t.Helper()
	_, text, found := strings.Cut(text, "```"+kind+"\n")
	if !found {
		t.Fatalf("no block %s", kind)
	}
	text, _, _ = strings.Cut(text, "```")
	return text
}

// startNode runs a node with the hawser dev configuration plus the given YAML settings.
func startNode(t *testing.T, settings string) *node.Node {
	t.Helper()
	n, _ := startNodeWithConfig(t, settings)
	return n
}

func startNodeWithConfig(t *testing.T, settings string) (*node.Node, config.Config) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	base := config.Dev()
	base.Edge.Listen, base.Admin.Listen, base.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	base.Cluster.Listen, base.Node.DataDir, base.Node.ID = "127.0.0.1:0", t.TempDir(), "one"
	cfg, err := config.Load(config.Sources{Base: base, File: file})
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	select {
	case <-n.Started():
	case err := <-done:
		cancel()
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	testkit.Eventually(t, "the node delivers", func() bool { return n.FullyReady() == nil })
	return n, cfg
}

// ann returns a token for the user ann.
func ann(t *testing.T) (string, error) {
	t.Helper()
	return jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub":  "ann",
		"aud":  "demo",
		"role": "admin",
		"exp":  time.Now().Add(time.Hour).Unix(),
	}).
		SignedString([]byte("0123456789abcdef0123456789abcdef"))
}

func dial(t *testing.T, n *node.Node, p client.Protocol) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{
		URL:      n.Addrs().WebSocket("demo"),
		Protocol: p,
		Token:    func(context.Context, client.TokenReason) (string, error) { return ann(t) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	if err := c.Connect(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestTutorial runs the example from the manual page about gRPC services exactly as
// written.
func TestTutorial(t *testing.T) {
	text := section(t)
	shop := shoptest.Start(t, "127.0.0.1:0", "reflection")
	n := startNode(t, "auth: {hmac_secret: 0123456789abcdef0123456789abcdef}\n"+
		strings.Replace(block(t, text, "yaml"), "127.0.0.1:9000", shop.Address, 1))
	asked, err := codec.DecodeClient(codec.JSON, []byte(block(t, text, "json client")))
	if err != nil {
		t.Fatal(err)
	}
	answered, err := codec.DecodeServer(codec.JSON, []byte(block(t, text, "json server")))
	if err != nil {
		t.Fatal(err)
	}
	rpc := asked[0].GetRpc()
	got, err := dial(t, n, client.JSON).RPC(testkit.Context(t), rpc.Method, rpc.Data)
	if want := answered[0].GetRpc().Data; err != nil || string(got) != string(want) {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

// TestClients verifies that the SDK receives a long stream in order, and that abandoning
// the stream cancels it on the server. It also covers a route to NATS and a service that
// closes the client's connection.
func TestClients(t *testing.T) {
	shop := shoptest.Start(t, "127.0.0.1:0", "reflection")
	n := startNode(t, `auth:
  hmac_secret: 0123456789abcdef0123456789abcdef
  app_claims: [role]
routes:
  - {rpc: login.*, grpc: "grpc://`+shop.Address+`/shop.v1.Shop/Order", authenticates: true}
  - {rpc: shop.*, grpc: "grpc://`+shop.Address+`/shop.v1.Shop"}
  - {rpc: billing.*, nats: costs.*}
`)
	nc := natstest.Connect(t, n.Addrs().NATS)
	if _, err := nc.Subscribe("costs.quote", func(m *nats.Msg) {
		_ = m.Respond([]byte(`"` + m.Header.Get("Hw-Tenant") + " " + m.Header.Get("Hw-User") + " " +
			m.Header.Get("Hw-Claim-role") + `"`))
	}); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	for _, p := range harness.Protocols {
		c := dial(t, n, p)
		const all, bytes = 500, 4096 // more data than the outbox can hold
		next := 1
		for data, err := range c.Stream(testkit.Context(t), "shop.prices",
			[]byte(`{"item": "tea", "messages": 500, "bytes": 4096}`)) {
			var price struct {
				Cents   int `json:",string"`
				Padding []byte
			}
			if err == nil {
				err = json.Unmarshal(data, &price)
			}
			if err != nil || price.Cents != next || len(price.Padding) != bytes {
				t.Fatalf("%s: answer %d: got %.100s, %v", p, next, data, err)
			}
			next++
		}
		if next != all+1 {
			t.Errorf("%s: got %d answers, want %d", p, next-1, all)
		}
		for _, err := range c.Stream(testkit.Context(t), "shop.prices",
			[]byte(`{"item": "endless", "messages": 100}`)) {
			if err != nil {
				t.Error(err)
			}
			break
		}
		if got := shop.ReadLine(); got != "ended" {
			t.Errorf("%s: the shop says %q", p, got)
		}
		for _, err := range c.Stream(testkit.Context(t), "shop.prices", []byte(`{"item": "failing"}`)) {
			harness.WantSDKError(t, err, 404)
		}
		got, err := c.RPC(testkit.Context(t), "billing.quote", nil)
		if err != nil || string(got) != `"demo ann admin"` {
			t.Errorf("%s: by NATS: got %s, %v", p, got, err)
		}
		if got, err := c.RPC(testkit.Context(t), "shop.order",
			[]byte(`{"item": "metadata"}`)); err != nil || !strings.Contains(string(got), `"hw-claim-role":"admin"`) {
			t.Errorf("%s: metadata: got %s, %v", p, got, err)
		}
		if _, err := c.RPC(testkit.Context(t), "login.now", []byte(`{"item": "secret"}`)); err == nil {
			t.Errorf("%s: a login that fails: got no error", p)
		}
		testkit.Eventually(t, "the connection is closed", func() bool {
			_, end := c.State()
			return end != nil && end.Code == cause.BadToken
		})
	}
}

// TestTypedFrames verifies that a frame consisting of a type byte and an Any reaches a
// service. If a route authenticates, the connection can do nothing else before calling that
// route, and is closed if the call fails.
func TestTypedFrames(t *testing.T) {
	shop := shoptest.Start(t, "127.0.0.1:0", "reflection")
	n := startNode(t, `routes:
  - {rpc: frame.0x01, grpc: "grpc://`+shop.Address+`/shop.v1.Shop/Order", authenticates: true}
  - {rpc: frame.0x02, grpc: "grpc://`+shop.Address+`/shop.v1.Shop/Prices"}
`)
	frame := func(kind byte, name, value string) []byte {
		text, err := proto.Marshal(&anypb.Any{TypeUrl: "type.googleapis.com/shop.v1." + name, Value: []byte(value)})
		if err != nil {
			t.Fatal(err)
		}
		return append([]byte{kind}, text...)
	}
	next := func(ws *wsclient.Socket) string {
		t.Helper()
		message, err := ws.Next()
		if err != nil {
			t.Fatal(err)
		}
		return message
	}
	awaitClose := func(ws *wsclient.Socket) cause.Code {
		for {
			if _, err := ws.Next(); err != nil {
				return wsclient.CloseCode(err)
			}
		}
	}
	connect := func(item string) *wsclient.Socket {
		cfg := wsclient.Config{Subprotocols: []string{"hawser.typed.v1"}}
		ws := harness.DialSocket(t, n.Addrs().WebSocket("demo"), cfg)
		if err := ws.SendBinary(frame(1, "OrderRequest", "\x0a"+string(rune(len(item)))+item)); err != nil {
			t.Fatal(err)
		}
		hello := next(ws)
		if hello[0] != codec.TypeOther || !strings.Contains(hello, "hawser.client.v1.ServerMessage") {
			t.Errorf("the first frame: got %q", hello)
		}
		return ws
	}
	ws := connect("tea")
	if got := next(ws); got[0] != 1 || !strings.Contains(got, "0 × tea") {
		t.Errorf("got %q", got)
	}
	if err := ws.SendBinary(frame(2, "PricesRequest", "\x10\x03")); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if got := next(ws); got[0] != 2 || !strings.Contains(got, "shop.v1.Price") {
			t.Errorf("got %q", got)
		}
	}
	if end := next(ws); end != "\x02" {
		t.Errorf("the end of a stream: got %q", end)
	}
	_ = ws.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(1000, ""))
	awaitClose(ws)
	if awaitClose(connect("secret")) != cause.BadToken {
		t.Errorf("a refused token: want the close %d", cause.BadToken)
	}

	// A client cannot bypass the authenticating route by using another protocol.
	stranger, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo")})
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close(context.Background())
	if err := stranger.Connect(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	call := func(method string) error {
		_, err := stranger.RPC(testkit.Context(t), method, []byte(`{"item": "tea"}`))
		return err
	}
	harness.WantSDKError(t, call("frame.0x02"), 401)
	harness.WantSDKError(t, call("shop.order"), 401)
	if err := call("frame.0x01"); err != nil {
		t.Error(err)
	}
	harness.WantSDKError(t, call("frame.0x02"), 400) // this is a streaming method
}

// TestLoginWithTheSDK uses a real node to verify that the session belongs to the user that
// the service named.
func TestLoginWithTheSDK(t *testing.T) {
	shop := shoptest.Start(t, "127.0.0.1:0", "reflection")
	n := startNode(t, `channels:
  - {pattern: ">", subscribe: allow, publish: allow, sender: true}
routes:
  - {rpc: login.*, grpc: "grpc://`+shop.Address+`/shop.v1.Shop/Order", authenticates: true}
  - {rpc: shop.*, grpc: "grpc://`+shop.Address+`/shop.v1.Shop"}
`)
	ctx, direct := testkit.Context(t), make(chan string, 1)
	c, err := client.New(client.Config{
		URL:      n.Addrs().WebSocket("demo"),
		OnDirect: func(_ context.Context, data []byte) { direct <- string(data) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if err := c.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	harness.WantSDKError(t, c.Publish(ctx, "chat", []byte(`1`)), 401)
	if _, err := c.RPC(ctx, "login.verify", []byte(`{"item": "user:ann"}`)); err != nil {
		t.Fatal(err)
	}
	if got, err := c.RPC(ctx, "shop.order", []byte(`{"item": "metadata"}`)); err != nil ||
		!strings.Contains(string(got), `"hw-user":"ann"`) {
		t.Errorf("got %s, %v, want hw-user ann", got, err)
	}
	nc := natstest.Connect(t, n.Addrs().NATS)
	if err := nc.Publish("hw.user.demo.ann", []byte(`"hello"`)); err != nil {
		t.Fatal(err)
	}
	if got := <-direct; got != `"hello"` {
		t.Errorf("direct message: got %s", got)
	}

	request := func(context.Context) ([]byte, error) { return []byte(`{"item": "user:bob"}`), nil }
	bob, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo"), Login: &client.Login{Method: "login.verify", Data: request}})
	if err != nil {
		t.Fatal(err)
	}
	defer bob.Close(context.Background())
	if err := bob.Connect(ctx); err != nil || bob.Session().User != "bob" {
		t.Errorf("with the option Login: got %v and the user %q, want bob", err, bob.Session().User)
	}
	if reply, err := nc.RequestWithContext(ctx, "hw.app.demo.block",
		[]byte(`{"user":"ann","for_ms":60000}`)); err != nil || strings.Contains(string(reply.Data), "error") {
		t.Fatalf("block: got %v, %v", reply, err)
	}
	testkit.Eventually(t, "the block closes the connection", func() bool {
		_, end := c.State()
		return end != nil && end.Code == cause.Forbidden
	})
}

// TestFailedReloadAdmitsNobody covers a reload that both allows anonymous clients and adds
// a route to authenticate them. If the route cannot be loaded, anonymous clients must still
// be rejected.
func TestFailedReloadAdmitsNobody(t *testing.T) {
	n, cfg := startNodeWithConfig(t, "auth: {hmac_secret: 0123456789abcdef0123456789abcdef, allow_anonymous: false}")
	cfg.Auth.AllowAnonymous = true
	cfg.Routes = []config.Route{{
		RPC:            "login.*",
		GRPC:           "grpc://127.0.0.1:9000/shop.v1.Shop",
		DescriptorFile: filepath.Join(t.TempDir(), "absent"),
		Authenticates:  true,
	}}
	if err := n.Reload(cfg); err == nil {
		t.Fatal("the reload succeeded without the descriptor set")
	}
	c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if err := c.Connect(testkit.Context(t)); err == nil || !strings.Contains(err.Error(), "token missing") {
		t.Errorf("got %v, want a client without a token to be rejected", err)
	}
}
