package gate

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/cluster/peer"
	"hawser/cluster/tenants"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

// fixture is a gate in front of a server with one stream that the tenants a and b share.
type fixture struct {
	t         *testing.T
	gate      *Clients
	registry  *tenants.Registry
	passwords map[string]string
	keys      fakeKeys
	secure    nats.Option
	operator  *nats.Conn
	overLimit atomic.Bool
	isLoading atomic.Bool
}

func newFixture(t *testing.T, requireTLS bool) *fixture {
	f := &fixture{t: t, registry: tenants.NewRegistry(), passwords: map[string]string{"operator": "secret"}}
	for _, name := range []string{"a", "b"} {
		credential, password := tenants.NewNATSCredential("backend")
		tenant := &tenants.Tenant{Name: name, Created: 1}
		tenant.NATS.Credentials = []tenants.NATSCredential{credential}
		f.passwords[name] = password
		f.registry.Store(f.registry.Current().With(tenant))
	}
	ca := must(peer.NewCA("test", time.Now(), time.Hour))
	pair := must(ca.IssueNode(peer.Identity{Cluster: "c", Node: "n"}, []string{"127.0.0.1"}, time.Now(), time.Hour))
	caFile, _, err := must(ca.Pair()).WriteFiles(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	f.secure = nats.RootCAs(caFile)
	s := natstest.RunServer(t, server.RANDOM_PORT, func(o *server.Options) {
		o.Username = "operator"
		o.Password = "secret"
		o.AuthTimeout = testkit.Patience.Seconds()
		o.JetStream = true
		o.StoreDir = t.TempDir()
	})
	f.gate = NewClients(must(net.Listen("tcp", "127.0.0.1:0")), ClientConfig{
		TLS:        &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(pair.Cert, pair.Key))}},
		RequireTLS: requireTLS,
		Prefix:     "hw",
		Tenants:    f.registry,
		IsLoading:  f.isLoading.Load,
		Keys:       &f.keys,
		User:       "operator",
		Password:   "secret",
		Admit: func(string) error {
			if f.overLimit.Load() {
				return errors.New("limit of 5 messages per second")
			}
			return nil
		},
	}, conditions.NewLog(nil))
	f.gate.Serve(Network{}.Dialer(s.Addr().String()))
	t.Cleanup(f.gate.Close)
	f.operator = f.connect("operator").Conn
	must(must(f.operator.JetStream(nats.MaxWait(testkit.Patience))).AddStream(&nats.StreamConfig{
		Name:        "S",
		Subjects:    []string{"hw.pub.>"},
		AllowRollup: true,
	}))
	return f
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// backend is a connection with the errors that it has received.
type backend struct {
	*nats.Conn
	errs chan error
}

func (f *fixture) dial(user, password string, more ...nats.Option) (backend, error) {
	errs := make(chan error, 16)
	nc, err := nats.Connect(f.gate.Addr().String(), append(more, f.secure, nats.UserInfo(user, password),
		nats.NoReconnect(), nats.Timeout(testkit.Patience),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { errs <- err }))...)
	if err == nil {
		f.t.Cleanup(nc.Close)
	}
	return backend{nc, errs}, err
}

func (f *fixture) connect(user string) backend { return must(f.dial(user, f.passwords[user])) }

// raw logs in without a client library and without TLS.
func (f *fixture) raw(user string) (net.Conn, *bufio.Reader) {
	conn := must(net.Dial("tcp", f.gate.Addr().String()))
	f.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(testkit.Patience))
	r := bufio.NewReader(conn)
	must(r.ReadString('\n'))
	fmt.Fprintf(conn, "CONNECT {\"verbose\":false,\"headers\":true,\"user\":%q,\"pass\":%q}\r\n",
		user, f.passwords[user])
	return conn, r
}

func (b backend) wantRefusal(t *testing.T, what, text string) {
	t.Helper()
	err := natstest.Take(t, "the refusal of "+what, b.errs)
	if !errors.Is(err, nats.ErrPermissionViolation) || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want a permissions violation with %q", what, err, text)
	}
}

func TestTenantWorksInItsOwnSubjects(t *testing.T) {
	f := newFixture(t, true)
	a, b := f.connect("a"), f.connect("b")

	// Both tenants use the same message ID in the same stream, and neither suppresses the other.
	for i, step := range []struct {
		from      backend
		subject   string
		duplicate bool
	}{{a, "hw.pub.a.chat", false}, {b, "hw.pub.b.chat", false}, {a, "hw.pub.a.chat", true}} {
		ack, err := must(step.from.JetStream(nats.MaxWait(testkit.Patience))).
			Publish(step.subject, []byte("x"), nats.MsgId("1"))
		if err != nil || ack.Duplicate != step.duplicate {
			t.Errorf("publication %d: got %+v, %v; want duplicate %v", i, ack, err, step.duplicate)
		}
	}

	must(a.QueueSubscribe("hw.rpc.a.>", "workers", func(m *nats.Msg) {
		m.RespondMsg(&nats.Msg{
			Data:   m.Data,
			Header: nats.Header{"Nats-Service-Error-Code": {"418"}, "Echo": m.Header["Hw-User"]},
		})
	}))
	natstest.Flush(t, a.Conn)
	large := strings.Repeat("0123456789", 50_000)
	response, err := f.operator.RequestMsg(&nats.Msg{
		Subject: "hw.rpc.a.shop.buy",
		Data:    []byte(large),
		Header:  nats.Header{"Hw-User": {"ann"}},
	}, testkit.Patience)
	if err != nil || string(response.Data) != large || response.Header.Get("Echo") != "ann" ||
		response.Header.Get("Nats-Service-Error-Code") != "418" {
		t.Errorf("the RPC did not return its payload and headers: %v", err)
	}
	if _, err := a.Request("hw.app.a.publish", nil, testkit.Patience); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("a request without a responder: got %v", err)
	}

	f.overLimit.Store(true)
	if _, err := must(a.JetStream(nats.MaxWait(testkit.Patience))).Publish("hw.pub.a.chat", nil); err == nil ||
		!strings.Contains(err.Error(), "limit of 5") {
		t.Errorf("a publication over the limit: got %v", err)
	}
	// The first asynchronous error must be for this publication, because the request has had its response.
	a.Publish("hw.fire.a.plain", nil)
	a.wantRefusal(t, "a plain publication over the limit", `"hw.fire.a.plain": `)
}

func TestTenantCannotLeaveItsSubjects(t *testing.T) {
	f := newFixture(t, true)
	a := f.connect("a")
	everything := must(f.operator.SubscribeSync(">"))
	natstest.Flush(t, f.operator)

	foreign := []string{
		">", "*.*.*.*", "hw.>", "hw.fire.*.x", "hw.fire.b.x", "hw.fire.ab.x", "hw.fire.a", "other.fire.a.x",
		"_hw.>", "_hw.fire.a.x", "$JS.API.STREAM.LIST", "$JS.>", "$SYS.REQ.SERVER.PING", "_R_.x", "_INBOX_other.x",
	}
	for _, subject := range append(foreign, "hw.live.a.x", "hw.in.a.x", "hw.rpc.a.x.y",
		"hw.event.a.session.closed", "_INBOX.n1.x") {
		a.Publish(subject, []byte("x"))
		a.wantRefusal(t, "publishing to "+subject, "not available")
	}
	for _, subject := range append(foreign, "hw.in.b.>", "hw.rpc.*.>", "hw.app.a.>", "hw.pub.a.>") {
		must(a.SubscribeSync(subject))
		a.wantRefusal(t, "subscribing to "+subject, "not available")
	}
	for _, reply := range []string{"hw.fire.b.x", "hw.pub.b.x", "_hw.x", "_INBOX"} {
		a.PublishRequest("hw.pub.a.x", reply, nil)
		a.wantRefusal(t, "the reply subject "+reply, "reply subject")
	}
	for _, name := range []string{
		"Nats-Rollup", "nats-rollup", "Nats-TTL", "Nats-Trace-Dest", "Nats-Expected-Last-Subject-Sequence-Subject",
		"Nats-Expected-Last-Sequence", "Nats-Schedule-Target", "Nats-Batch-Id", "Hw-Purge",
	} {
		a.PublishMsg(&nats.Msg{Subject: "hw.pub.a.x", Header: nats.Header{name: {"all"}}})
		a.wantRefusal(t, "the header "+name, name)
	}

	a.Publish("hw.fire.a.last", nil)
	if m := must(everything.NextMsg(testkit.Patience)); m.Subject != "hw.fire.a.last" {
		t.Errorf("a message on %s reached the server", m.Subject)
	}
}

func TestInboxesArePrivate(t *testing.T) {
	f := newFixture(t, true)
	a, other := f.connect("a"), f.connect("a")
	seen, calls := must(a.SubscribeSync("_INBOX.>")), must(a.SubscribeSync("hw.rpc.a.>"))
	operatorInbox := must(f.operator.SubscribeSync("_INBOX.n1.>"))
	natstest.Flush(t, a.Conn)

	must(other.Request("hw.pub.a.x", nil, testkit.Patience))
	must(f.operator.Request("hw.pub.b.x", nil, testkit.Patience))
	a.PublishRequest("hw.pub.a.x", "_INBOX.n1.1", nil) // the acknowledgement stays in a's own range
	if m := must(seen.NextMsg(testkit.Patience)); m.Subject != "_INBOX.n1.1" {
		t.Errorf("got a message for the inbox %s", m.Subject)
	}

	// A reply subject is valid for one request, and only on the connection that received it.
	f.operator.PublishRequest("hw.rpc.a.s.m", "_INBOX.n1.2", nil)
	call := must(calls.NextMsg(testkit.Patience))
	a.Publish(strings.Replace(call.Reply, "n1.2", "n1.3", 1), nil)
	a.wantRefusal(t, "the response to another request", "not available")
	other.Publish(call.Reply, nil)
	other.wantRefusal(t, "a response from another connection", "not available")
	call.Respond(nil)
	if m := must(operatorInbox.NextMsg(testkit.Patience)); m.Subject != "_INBOX.n1.2" {
		t.Errorf("the operator got a message on %s", m.Subject)
	}
}

func TestLossOfAccessDisconnects(t *testing.T) {
	f := newFixture(t, true)
	bystander, original := f.connect("b"), f.registry.Current()
	changed := func(change func(*tenants.Tenant)) *tenants.Set {
		tenant := *original.Get("a")
		change(&tenant)
		return original.With(&tenant)
	}
	for name, next := range map[string]*tenants.Set{
		"revoked":   changed(func(t *tenants.Tenant) { t.NATS.Credentials = nil }),
		"suspended": changed(func(t *tenants.Tenant) { t.Suspended = true }),
		"removed":   original.Without("a"),
	} {
		f.registry.Store(original)
		a := f.connect("a")
		f.registry.Store(next)
		if err := natstest.Take(t, name, a.errs); !errors.Is(err, nats.ErrAuthRevoked) {
			t.Errorf("%s: got %v", name, err)
		}
		natstest.Eventually(t, name+": the connection closes", a.IsClosed)
		if _, err := f.dial("a", f.passwords["a"]); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("%s: logging in again: got %v", name, err)
		}
	}
	natstest.Flush(t, bystander.Conn)
	f.registry.Store(original)
	for user, password := range map[string]string{"a": f.passwords["b"], "operator": f.passwords["b"], "b": "secret"} {
		if _, err := f.dial(user, password); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("%s with another user's password: got %v", user, err)
		}
	}
}

// A backend that reconnects during an upgrade arrives before the node has loaded its tenants.
func TestLoginWaitsForTenants(t *testing.T) {
	f := newFixture(t, false)
	loaded := f.registry.Current()
	f.registry.Store(new(tenants.Set))
	conn, r := f.raw("a")
	io.WriteString(conn, "PING\r\n")
	conn.SetReadDeadline(time.Now().Add(tenantsWait / 15))
	if got, err := r.ReadString('\n'); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("without tenants: got %q, %v; want no response yet", got, err)
	}
	f.registry.Store(loaded)
	conn.SetReadDeadline(time.Now().Add(testkit.Patience))
	if got, err := r.ReadString('\n'); got != "PONG\r\n" {
		t.Errorf("with tenants: got %q, %v; want PONG", got, err)
	}
}

// A restarted node may have a copy of the tenants that lacks a new password.
func TestUnknownPasswordWhileLoading(t *testing.T) {
	f := newFixture(t, false)
	f.isLoading.Store(true)
	f.connect("a")
	if _, err := f.dial("a", f.passwords["b"]); err == nil || errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("while loading: got %v, want a closed connection", err)
	}
	f.isLoading.Store(false)
	if _, err := f.dial("a", f.passwords["b"]); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("afterward: got %v, want an authorization error", err)
	}
}

func TestClearTextIsRefusedIfTLSIsRequired(t *testing.T) {
	_, r := newFixture(t, true).raw("operator")
	if got := must(r.ReadString('\n')); !strings.Contains(got, "TLS Required") {
		t.Errorf("got %q", got)
	}
}

func TestMalformedOperationsEndTheConnection(t *testing.T) {
	f := newFixture(t, false)
	for input, want := range map[string]violation{
		"CONNECT {}\r\n":                            errUnknownOperation,
		"RMSG $G hw.fire.b.x 0\r\n\r\n":             errUnknownOperation,
		"PUB hw.fire.a.x\rhw.fire.b.x 0\r\n\r\n":    errUnknownOperation,
		"PUB hw.fire.a.x -1\r\n":                    errUnknownOperation,
		"PUB hw.fire.a.x 1\r\nxyz\r\n":              errUnknownOperation,
		"HPUB hw.fire.a.x 9 3\r\n":                  errUnknownOperation,
		"PUB hw.fire.a.x 99999999\r\n":              errPayloadTooLarge,
		"SUB " + strings.Repeat("x", 5000) + "\r\n": errLineTooLong,
	} {
		conn, r := f.raw("a")
		io.WriteString(conn, input)
		if got, err := io.ReadAll(r); err != nil || !strings.Contains(string(got), string(want)) {
			t.Errorf("%.40q: got %q, %v; want %s", input, got, err, want)
		}
	}
}

// A short-lived backend closes its connection without waiting for the server.
func TestPublicationsBeforeCloseArrive(t *testing.T) {
	f := newFixture(t, false)
	sub := must(f.operator.SubscribeSync("hw.fire.a.x"))
	natstest.Flush(t, f.operator)
	for _, user := range []string{"a", "operator"} {
		conn, _ := f.raw(user)
		io.WriteString(conn, strings.Repeat("PUB hw.fire.a.x 2\r\nhi\r\n", 3000))
		conn.(*net.TCPConn).CloseWrite()
		for range 3000 {
			must(sub.NextMsg(testkit.Patience))
		}
	}
}

func TestLimitsOfATenant(t *testing.T) {
	f := newFixture(t, false)
	a := f.connect("a")
	once := must(a.SubscribeSync("hw.in.a.once"))
	once.AutoUnsubscribe(1)
	for i := range MaxSubscriptions - 1 {
		must(a.SubscribeSync(fmt.Sprint("hw.in.a.", i)))
	}
	must(a.SubscribeSync("hw.in.a.more"))
	a.wantRefusal(t, "a subscription over the limit", "at most 1024 subscriptions")
	natstest.Flush(t, a.Conn)
	f.operator.Publish("hw.in.a.once", nil)
	must(once.NextMsg(testkit.Patience))
	last := must(a.SubscribeSync("hw.in.a.last"))
	natstest.Flush(t, a.Conn)
	f.operator.Publish("hw.in.a.last", nil)
	must(last.NextMsg(testkit.Patience))

	for range MaxTenantConnections - 1 {
		f.raw("a")
	}
	natstest.Eventually(t, "all connections are counted", func() bool {
		s := f.gate.Stats()
		return s.Tenant == MaxTenantConnections && s.Plaintext == MaxTenantConnections-1
	})
	if _, err := f.dial("a", f.passwords["a"]); err == nil || !strings.Contains(err.Error(), "at most 64") {
		t.Errorf("a connection over the limit: got %v", err)
	}
	f.connect("b")
}

func TestStopAcceptingKeepsConnections(t *testing.T) {
	f := newFixture(t, false)
	f.gate.StopAccepting()
	if _, err := f.dial("a", f.passwords["a"]); err == nil {
		t.Error("a new backend has connected")
	}
	natstest.Flush(t, f.operator)
}
