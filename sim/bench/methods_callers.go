package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"hawser/cluster/fabric"
	appapi "hawser/edge/backend/api"
	"hawser/edge/client/app"
	"hawser/proto/codec"
	"hawser/sim/testbed"
)

// A caller is one way to call an API.
type caller interface {
	// prepare does the work that a program would not repeat for each call. The result is valid until the next prepare.
	prepare(apiCall) (timedCall, error)
	close()
}

// A timedCall makes one call.
type timedCall func(context.Context) (callCost, error)

// callCost is what a call has cost its caller. In JSON, the times are in nanoseconds.
type callCost struct {
	Elapsed time.Duration `json:"elapsed"`
	CPU     time.Duration `json:"cpu"`
}

var errNoSuchMethod = errors.New("this API lacks the method")

// callerOpeners holds the values of --via.
var callerOpeners = map[string]func(context.Context, methodsOptions, *methodServers) (caller, error){
	"http":       func(_ context.Context, _ methodsOptions, s *methodServers) (caller, error) { return s.http, nil },
	"nats":       openNATSCaller,
	"go":         openGoCaller,
	"javascript": openJavaScriptCaller,
	"python":     openPythonCaller,
}

// timeInProcess times a call that this process makes. If the call returns JSON, it must contain the wanted text and
// no error.
func timeInProcess(want string, call func(context.Context) ([]byte, error)) timedCall {
	return func(ctx context.Context) (cost callCost, err error) {
		before, beforeErr := testbed.CPUTime(os.Getpid())
		began := time.Now()
		response, err := call(ctx)
		cost.Elapsed = time.Since(began)
		after, afterErr := testbed.CPUTime(os.Getpid())
		cost.CPU = after - before
		isWrong := !bytes.Contains(response, []byte(want)) || bytes.Contains(response, []byte(`"error":`))
		if err == nil && isWrong {
			err = fmt.Errorf("the response has an error or lacks %#q: %.300s", want, response)
		}
		return cost, cmp.Or(err, beforeErr, afterErr)
	}
}

// An httpCaller posts encoded JSON on a kept connection, and does not decode the response.
type httpCaller struct {
	url          string
	isCentrifugo bool
	transport    http.Transport
}

func newHTTPCaller(url string, isCentrifugo bool) *httpCaller {
	return &httpCaller{url: url, isCentrifugo: isCentrifugo, transport: http.Transport{DisableCompression: true}}
}

func (h *httpCaller) prepare(c apiCall) (timedCall, error) {
	path, kind := "/v1/"+c.method, "application/json"
	header := http.Header{"Authorization": {"Bearer " + apiKey}}
	if h.isCentrifugo {
		if c.peerMethod == "" {
			return nil, errNoSuchMethod
		}
		path, header, c.want = "/api/"+c.peerMethod, http.Header{"X-Api-Key": {apiKey}}, ""
		if c.peerRequest != nil {
			c.request = c.peerRequest
		}
	}
	body, err := json.Marshal(c.request)
	if c.method == appapi.AppendMethod {
		answer, text := c.answer()
		path += "?" + url.Values{"channel": {answer.Channel}, "key": {answer.Key}}.Encode()
		body, kind = []byte(text), "text/plain"
	}
	header.Set("Content-Type", kind)
	post := func(ctx context.Context) ([]byte, error) { return h.post(ctx, path, header, body) }
	return timeInProcess(c.want, post), err
}

// answer returns the arguments of a call of the method append.
func (c apiCall) answer() (answer app.Answer, text string) {
	answer.Channel, answer.Key = c.request["channel"].(string), c.request["key"].(string)
	return answer, c.request["text"].(string)
}

func (h *httpCaller) post(ctx context.Context, path string, header http.Header, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	response, err := h.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s %.300s", path, response.Status, text)
	}
	return text, err
}

func (h *httpCaller) close() { h.transport.CloseIdleConnections() }

// A natsCaller is like an httpCaller, but sends requests on hw.app.
type natsCaller struct{ conn *nats.Conn }

func openNATSCaller(_ context.Context, _ methodsOptions, s *methodServers) (caller, error) {
	conn, err := nats.Connect(s.cluster.Nodes()[0].NATS, nats.UserInfo(scaleTenant, apiKey))
	return natsCaller{conn}, err
}

func (n natsCaller) prepare(c apiCall) (timedCall, error) {
	if c.method == appapi.AppendMethod {
		return nil, errNoSuchMethod
	}
	body, err := json.Marshal(c.request)
	subject := fabric.DefaultPrefix + ".app." + scaleTenant + "." + c.method
	return timeInProcess(c.want, func(ctx context.Context) ([]byte, error) {
		response, err := n.conn.RequestWithContext(ctx, subject, body)
		if err != nil {
			return nil, err
		}
		return response.Data, nil
	}), err
}

func (n natsCaller) close() { n.conn.Close() }

// A goCaller uses the Go SDK.
type goCaller struct {
	client    *app.Client
	transport *http.Transport
}

func openGoCaller(_ context.Context, _ methodsOptions, s *methodServers) (caller, error) {
	transport := new(http.Transport)
	config := app.Config{URLs: []string{s.http.url}, Key: apiKey, Tenant: scaleTenant, Transport: transport}
	client, err := app.New(config)
	return goCaller{client, transport}, err
}

func (g goCaller) prepare(c apiCall) (timedCall, error) {
	if c.method == appapi.AppendMethod {
		answer, text := c.answer()
		return timeInProcess("", func(ctx context.Context) ([]byte, error) {
			return nil, g.client.Stream(ctx, answer, func(_ context.Context, w io.Writer) error {
				_, err := io.WriteString(w, text)
				return err
			})
		}), nil
	}
	name := protoreflect.FullName("hawser.app.v1." + strings.ToUpper(c.method[:1]) + c.method[1:])
	requestType, requestErr := protoregistry.GlobalTypes.FindMessageByName(name + "Request")
	responseType, responseErr := protoregistry.GlobalTypes.FindMessageByName(name + "Response")
	body, err := json.Marshal(c.request)
	if err := cmp.Or(requestErr, responseErr, err); err != nil {
		return nil, err
	}
	request := requestType.New().Interface()
	return timeInProcess("", func(ctx context.Context) ([]byte, error) {
		return nil, g.client.Call(ctx, c.method, request, responseType.New().Interface())
	}), codec.UnmarshalMessage(body, request)
}

func (g goCaller) close() { g.transport.CloseIdleConnections() }
