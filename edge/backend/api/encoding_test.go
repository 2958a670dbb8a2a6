package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/emptypb"

	appv1 "hawser/proto/app/v1"
)

func withBearer(bearer string) connect.ClientOption {
	return connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			r.Header().Set("Authorization", "Bearer "+bearer)
			return next(ctx, r)
		}
	}))
}

var protocols = map[string]connect.ClientOption{"Connect": connect.WithClientOptions(), "gRPC": connect.WithGRPC(), "gRPC-Web": connect.WithGRPCWeb()}

// TestProtobufJSON calls the service in the same way as generated clients that use the
// protobuf JSON mapping.
func TestProtobufJSON(t *testing.T) {
	c := &cluster{}
	url, key, _ := serve(t, Config{}, c)
	web := newHTTP2Client(t)
	for name, protocol := range protocols {
		options := connect.WithClientOptions(protocol, connect.WithProtoJSON(), withBearer(key))
		_, err := connect.NewClient[appv1.PublishRequest, appv1.PublishResponse](web, url+longPath+"Publish", options).
			CallUnary(t.Context(), connect.NewRequest(&appv1.PublishRequest{Tenant: "demo", Channel: "news", Data: []byte(`{"text":"` + name + `"}`)}))
		if got := c.noted(&c.published); err != nil || got[len(got)-1] != `demo news   {"text":"`+name+`"}` {
			t.Errorf("%s: published %q, %v", name, got, err)
		}
		blocked, err := connect.NewClient[appv1.BlockRequest, appv1.BlockResponse](web, url+longPath+"Block", options).
			CallUnary(t.Context(), connect.NewRequest(&appv1.BlockRequest{Tenant: "demo", User: "ann", ForMs: 3600_000}))
		if err != nil || blocked.Msg.GetSessions() == 0 {
			t.Errorf("%s: block: got %v, %v", name, blocked, err)
		}
		page, err := connect.NewClient[appv1.HistoryRequest, appv1.HistoryResponse](web, url+longPath+"History", options).
			CallUnary(t.Context(), connect.NewRequest(&appv1.HistoryRequest{Tenant: "demo", Channel: "news"}))
		if err != nil || string(page.Msg.GetPublications()[0].GetData()) != "11" {
			t.Errorf("%s: history: got %v, %v", name, page, err)
		}
	}
}

// TestJSONFormSelection verifies which JSON format each path accepts. It includes the
// requests that earlier releases accepted on the gRPC service path.
func TestJSONFormSelection(t *testing.T) {
	c := &cluster{}
	bearer, key := newKey(t, "demo")
	_, url := serveKeys(t, Config{}, c, key)
	const long, short = longPath + "Publish", shortPath + "publish"
	for _, call := range []struct{ path, version, members, want string }{
		{long, "1", `"data":"aGk="`, `hi`},
		{long, "1", `"data":{"n":1}`, `{"n":1}`},
		{long, "1", `"data":"not base64!"`, ``},
		{long, "1", `"data":"aGk=","sender":{"user":42}`, ``},
		{long, "1", `"data":"aGk=","idempotencyKeys":"k"`, ``},
		{long, "", `"data":"aGk="`, `"aGk="`},
		{long, "", `"data":{"n":1}`, `{"n":1}`},
		{long, "", `"data":"aGk=","idempotencyKey":"k"`, `hi`},
		{short, "1", `"data":"aGk="`, `"aGk="`},
		{short, "", `"data":"aGk=","idempotencyKey":"k"`, ``},
	} {
		status, text := post(t, url+call.path, bearer, `{"channel":"news",`+call.members+`}`, "Content-Type", jsonType, "Connect-Protocol-Version", call.version)
		c.mu.Lock()
		if got := string(c.last.GetData()); got != call.want || (status == 400) != (call.want == "") {
			t.Errorf("%+v: got %d %s, published %q", call, status, text, got)
		}
		c.last = nil
		c.mu.Unlock()
	}
}

func TestContentTypes(t *testing.T) {
	url, _, reader := serve(t, Config{}, &cluster{})
	for _, kind := range []string{"", "application/json; charset=utf8", "Application/JSON", `application/json;charset="UTF-8"`, "application/json;",
		"application/json; charset", "application/json, application/json", "text/json", "application/vnd.api+json", "text/plain; charset=ISO-8859-1"} {
		if status, got := post(t, url+"/v1/presence", reader, "\uFEFF"+`{"channel":"news"}`, "Content-Type", kind); status != 200 || !strings.Contains(got, `"total":7`) {
			t.Errorf("%q: got %d %s", kind, status, got)
		}
	}
	if status, got := post(t, url+"/v1/blocked", reader, ""); status != 200 {
		t.Errorf("empty body: got %d %s", status, got)
	}
}

func TestEveryRejectionHasABody(t *testing.T) {
	url, key, _ := serve(t, Config{}, &cluster{})
	const watch, check = "/grpc.health.v1.Health/Watch", "/grpc.health.v1.Health/Check"
	for _, call := range []struct {
		path, header, value string
		status              int
	}{
		{"/v1/publish", "Content-Type", "multipart/form-data; boundary=x", 415},
		{"/v1/publish", "Content-Type", "application/grpc+thrift", 415},
		{"/v1/publish", "Content-Type", "application/grpc+", 415},
		{"/v1/publish", "Content-Type", "application/grpc-web-text", 415},
		{"/v1/publish", "Content-Type", "application/connect+json", 415},
		{"/v1/publish", "Content-Type", "application/proto; x=y", 400},
		{"/v1/publish", "Content-Encoding", "UTF-8", 415},
		{"/v1/publish", "Content-Encoding", "gzip", 400},
		{"/v1/publish", "Connect-Timeout-Ms", "soon", 400},
		{"/v1/publish", "Connect-Protocol-Version", "2", 400},
		{"/v1/publish/", "Content-Type", jsonType, 404},
		{check, "Content-Type", "text/xml", 415},
		{watch, "Content-Type", jsonType, 415},
	} {
		status, text := post(t, url+call.path, key, `{}`, call.header, call.value)
		var body struct{ Code, Message string }
		if err := json.Unmarshal([]byte(text), &body); err != nil || status != call.status || body.Code == "" || body.Message == "" {
			t.Errorf("%+v: got %d %q", call, status, text)
		}
	}
}

func TestUnknownMethodIsUnimplemented(t *testing.T) {
	url, key, _ := serve(t, Config{}, &cluster{})
	web := newHTTP2Client(t)
	for name, protocol := range protocols {
		for _, path := range []string{longPath + "Nothing", "/other.Service/Method"} {
			for _, bearer := range []string{key, ""} {
				_, err := connect.NewClient[emptypb.Empty, emptypb.Empty](web, url+path, protocol, withBearer(bearer)).CallUnary(t.Context(), connect.NewRequest(&emptypb.Empty{}))
				if connect.CodeOf(err) != connect.CodeUnimplemented || !strings.Contains(err.Error(), "unknown method") {
					t.Errorf("%s %s: got %v", name, path, err)
				}
			}
		}
	}
	if status, got := post(t, url+"/v1/nothing", key, `{}`); status != http.StatusNotFound || !strings.Contains(got, `"not_found"`) {
		t.Errorf("short path: got %d %s", status, got)
	}
}
