//go:build slow

package route

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/backend/route/shoptest"
	"hawser/proto/cause"
	"hawser/proto/support/status"
	"hawser/tests/testkit"
)

// startRaw starts a gRPC server. The given handler serves the methods whose names end with
// the given suffix.
func startRaw(t *testing.T, suffix string, handler http.HandlerFunc) (address string) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		if !strings.HasSuffix(r.URL.Path, suffix) {
			w.Header().Set("Grpc-Status", "12")
			return
		}
		handler(w, r)
	}))
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func bytesField(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

func envelope(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// callAs starts the given call and returns a channel of its responses.
func callAs(routes *Table, c ports.Call) <-chan ports.Response {
	answers := make(chan ports.Response, 100)
	c.Respond, c.HasRoom = func(a ports.Response) { answers <- a }, func(int) bool { return true }
	if !routes.Call(c) {
		close(answers)
	}
	return answers
}

func statusOf(err error) (code uint32, temporary bool) {
	if status, ok := err.(ports.StatusError); ok {
		code, _, temporary = status.Status()
	}
	return code, temporary
}

func TestUnusableSchemaIsAPermanentError(t *testing.T) {
	dangling, _ := proto.Marshal(&descriptorpb.FileDescriptorProto{
		Name:    new("shop.proto"),
		Package: new("shop.v1"),
		Service: []*descriptorpb.ServiceDescriptorProto{
			{
				Name: new("Shop"),
				Method: []*descriptorpb.MethodDescriptorProto{{
					Name:       new("Order"),
					InputType:  new("Missing"),
					OutputType: new("Missing"),
				}},
			}},
	})
	for name, handler := range map[string]http.HandlerFunc{
		"no reflection": func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Grpc-Status", "12") },
		"denied":        func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Grpc-Status", "16") },
		"unknown service": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(envelope(bytesField(fieldErrorResponse, bytesField(fieldErrorMessage, []byte("not found")))))
		},
		"invalid descriptor": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(envelope(bytesField(fieldFileResponse, bytesField(fieldFileProto, dangling))))
		},
	} {
		t.Run(name, func(t *testing.T) {
			routes, _ := table(t, startRaw(t, "/ServerReflectionInfo", handler), func(r *Route) {
				r.Authenticates = true
			})
			a := ask(t, routes, "shop.order", `{}`)
			code, temporary := statusOf(a.Err)
			if code != 500 || temporary || !strings.Contains(a.Err.Error(), "descriptor_file") ||
				a.Close != cause.Overload {
				t.Errorf("got %+v, want a permanent error 500 that names descriptor_file and does not blame the client",
					a)
			}
			testkit.Eventually(t, "the backend is reported as unusable", func() bool {
				all := routes.Unusable()
				return len(all) == 1 && IsPermanent(all[0]) && strings.Contains(all[0].Error(), "descriptor_file")
			})
		})
	}
}

func TestStalledReflectionTimesOut(t *testing.T) {
	routes, _ := table(t, startRaw(t, "/ServerReflectionInfo", func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}), func(r *Route) { r.Timeout = 100 * time.Millisecond })
	if a := ask(t, routes, "shop.order", `{}`); a.Err != errTimeout {
		t.Errorf("got %v, want %v", a.Err, errTimeout)
	}
}

func TestStalledStreamHoldsNoWholeMessage(t *testing.T) {
	var written atomic.Int64
	message := envelope(bytesField(4, make([]byte, maxResponseBytes/2)))
	routes, _ := table(t, startRaw(t, "/Prices", func(w http.ResponseWriter, _ *http.Request) {
		for range 3 {
			_, _ = w.Write(message)
			w.(http.Flusher).Flush()
			written.Add(1)
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}), func(r *Route) { r.Descriptors = shoptest.Descriptors(t) })
	answers := begin(t, routes, "shop.prices", `{}`, 1)
	<-answers
	testkit.Stays(t, 100*time.Millisecond, "the second message waits at the service", func() bool {
		return written.Load() <= 1
	})
	routes.ControlStream(t, 7, 2, false)
	second, third, end := <-answers, <-answers, <-answers
	if !second.More || !third.More || end.More || end.Err != nil {
		t.Errorf("got the errors %v, %v and %v, want two messages and then the end without further credit",
			second.Err, third.Err, end.Err)
	}
}

func TestStreamsOfOneUserLeaveRoomAcrossReloads(t *testing.T) {
	var route Route
	routes, _ := table(t, shoptest.Start(t, "127.0.0.1:0").Address, func(r *Route) {
		r.Descriptors = shoptest.Descriptors(t)
		route = *r
	})
	endless := ports.Call{
		User:   "eve",
		Method: "shop.prices",
		Data:   []byte(`{"item": "endless", "messages": 1}`),
		Stream: 1,
	}
	var streams []<-chan ports.Response
	for conn := range route.MaxInFlight {
		endless.Conn = conn
		if answers := callAs(routes, endless); (<-answers).More {
			streams = append(streams, answers)
		}
		if err := routes.Reload([]Route{route}); err != nil {
			t.Fatal(err)
		}
	}
	if len(streams) != 4 {
		t.Errorf("one user has %d streams of %d slots, want 4", len(streams), route.MaxInFlight)
	}
	if a := ask(t, routes, "shop.order", `{}`); a.Err != nil {
		t.Errorf("another user: %v", a.Err)
	}
	if err := routes.Reload(nil); err != nil {
		t.Fatal(err)
	}
	routes.Close()
	for _, answers := range streams {
		if a := <-answers; a.Err != errStopping {
			t.Errorf("got %v, want the stream to last until %v", a.Err, errStopping)
		}
	}
}

func TestEndStreamsSparesUnaryCalls(t *testing.T) {
	routes, _ := table(t, shoptest.Start(t, "127.0.0.1:0", "reflection").Address, nil)
	unary := callAs(routes, ports.Call{
		Conn:   t,
		ID:     1,
		Method: "shop.order",
		Data:   []byte(`{"item": "slow"}`),
		Stream: 1,
	})
	stream := begin(t, routes, "shop.prices", `{"item": "endless", "messages": 2}`, 1)
	<-stream
	why := status.Temporary(status.Unavailable, "moved")
	if ids := routes.EndStreams(t, why); fmt.Sprint(ids) != "[7]" {
		t.Errorf("got the ids %v, want only that of the stream", ids)
	}
	if a := <-stream; a.Err != why {
		t.Errorf("the stream: got %v, want %v", a.Err, why)
	}
	routes.Close()
	if a := <-unary; a.Err != errStopping {
		t.Errorf("the unary call: got %v, want %v", a.Err, errStopping)
	}
}

func TestNATSRouteIsLimitedAndAuthenticates(t *testing.T) {
	var pending []func([]byte, error)
	routes, err := New([]Route{
		{RPC: "login.*", Subject: "login.*", Authenticates: true},
		{RPC: "billing.*", Subject: "costs.*", MaxInFlight: 10},
	},
		Deps{
			Request: func(_, _, _, _, _, _ string, _ []byte, done func([]byte, error)) {
				pending = append(pending, done)
			},
		})
	if err != nil {
		t.Fatal(err)
	}
	defer routes.Close()
	for conn := range 10 {
		callAs(routes, ports.Call{Conn: conn, User: "eve", Method: "billing.quote"})
	}
	callAs(routes, ports.Call{Conn: t, User: "ann", Method: "billing.quote"})
	if len(pending) != 7 {
		t.Errorf("got %d requests, want 6 of one user and 1 of the other", len(pending))
	}
	for _, method := range []string{"billing.quote", "without.route"} {
		a := <-callAs(routes, ports.Call{Conn: "new", Method: method, Unauthenticated: true})
		if a.Err != session.ErrUnauthenticated {
			t.Errorf("%s before the login: got %v", method, a.Err)
		}
	}
	login := ports.Call{Conn: "new", Method: "login.now", Unauthenticated: true}
	answers := callAs(routes, login)
	pending[len(pending)-1](nil, status.Permanent(status.Unauthorized, "no"))
	if a := <-answers; a.Authenticated || a.Close != cause.BadToken {
		t.Errorf("a rejected login: got %+v", a)
	}
	answers = callAs(routes, login)
	pending[len(pending)-1](nil, nil)
	if a := <-answers; !a.Authenticated {
		t.Errorf("an accepted login: got %+v", a)
	}
}

func TestServiceNamesTheUser(t *testing.T) {
	routes, _ := table(t, shoptest.Start(t, "127.0.0.1:0", "reflection").Address, func(r *Route) {
		r.Authenticates = true
	})
	for item, want := range map[string]string{
		"user:ann":            "ann",
		"trailer:j%C3%BCrgen": "jürgen",
		"user:":               "",
		"tea":                 "",
	} {
		if a := ask(t, routes, "shop.order", `{"item": "`+item+`"}`); !a.Authenticated || a.User != want {
			t.Errorf("%s: got %+v, want the user %q", item, a, want)
		}
	}
	for _, item := range []string{"user:a%0Ab", "user:%FF", "user:100%", "user:" + strings.Repeat("x", 256)} {
		a := ask(t, routes, "shop.order", `{"item": "`+item+`"}`)
		if a.Authenticated || codeOf(a.Err) != 500 || a.Close == 0 {
			t.Errorf("%s: got %+v, want error 500 and a close", item, a)
		}
	}
	if _, err := readUser([]http.Header{{userHeader: {"ann"}}, {userHeader: {"bob"}}}); err == nil {
		t.Error("two different users were accepted")
	}
}

func TestTraceReachesTheServiceUnchanged(t *testing.T) {
	routes, _ := table(t, shoptest.Start(t, "127.0.0.1:0", "reflection").Address, nil)
	const id = "0af7651916cd43dd8448eb211c80319c"
	for _, flags := range []string{"00", "01", "03"} {
		parent := "00-" + id + "-b7ad6b7169203331-" + flags
		a := <-callAs(routes, ports.Call{
			Conn:   t,
			Method: "shop.order",
			Data:   []byte(`{"item": "metadata"}`),
			Trace:  parent + " vendor=a",
		})
		var reply struct{ Metadata map[string]string }
		err := json.Unmarshal(a.Data, &reply)
		if err != nil || reply.Metadata["traceparent"] != parent || reply.Metadata["tracestate"] != "vendor=a" ||
			reply.Metadata["x-request-id"] != id {
			t.Errorf("flags %s: got %s, %v", flags, a.Data, a.Err)
		}
	}
}

func TestMethodNames(t *testing.T) {
	service := &descriptorpb.ServiceDescriptorProto{Name: new("Shop")}
	for _, name := range []string{"GetOrderStatus", "GetHTTPUrl", "list_all", "SignIn", "Signin"} {
		service.Method = append(service.Method, &descriptorpb.MethodDescriptorProto{
			Name:       new(name),
			InputType:  new(".E"),
			OutputType: new(".E"),
		})
	}
	s, err := newSchema([]*descriptorpb.FileDescriptorProto{{
		Name:        new("s.proto"),
		MessageType: []*descriptorpb.DescriptorProto{{Name: new("E")}},
		Service:     []*descriptorpb.ServiceDescriptorProto{service},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[protoreflect.Name]protoreflect.Name{
		"get_order_status": "GetOrderStatus",
		"getOrderStatus":   "GetOrderStatus",
		"get-order-status": "GetOrderStatus",
		"get_http_url":     "GetHTTPUrl",
		"listAll":          "list_all",
		"signIn":           "SignIn",
		"signin":           "Signin",
		"sign_in":          "",
		"get_order":        "",
		"_":                "",
	} {
		var got protoreflect.Name
		if m, err := s.method("Shop", name); err == nil {
			got = m.Name()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
