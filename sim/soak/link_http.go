package soak

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/edge/client/app"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/sim/testbed/subscriber"
)

// callAPI calls the application API with the Go SDK.
func (l *link) callAPI(ctx context.Context, method string, request, response proto.Message) error {
	api, err := app.New(app.Config{URLs: []string{l.url()}, Key: l.secret, Transport: l.http1})
	if err != nil {
		return err
	}
	return api.Call(ctx, method, request, response)
}

func (l *link) sendProtobuf(ctx context.Context, c call) error {
	return l.callAPI(ctx, c.method, c.request, nil)
}

func (l *link) sendBatch(ctx context.Context, c call) error {
	command := new(appv1.BatchRequest_Command)
	switch request := c.request.(type) {
	case *appv1.PublishRequest:
		command.Body = &appv1.BatchRequest_Command_Publish{Publish: request}
	case *appv1.UpdateRequest:
		command.Body = &appv1.BatchRequest_Command_Update{Update: request}
	case *appv1.SendRequest:
		command.Body = &appv1.BatchRequest_Command_Send{Send: request}
	}
	var response appv1.BatchResponse
	err := l.callAPI(ctx, "batch", &appv1.BatchRequest{Commands: []*appv1.BatchRequest_Command{command}}, &response)
	if err == nil && response.Failed > 0 {
		return fmt.Errorf("the batch has failed: %v", response.Answers)
	}
	return err
}

func (l *link) sendBroadcast(ctx context.Context, c call) error {
	p := c.request.(*appv1.PublishRequest)
	request := &appv1.BroadcastRequest{
		Tenant:         p.Tenant,
		Channels:       []string{p.Channel},
		Event:          p.Event,
		Tags:           p.Tags,
		Data:           p.Data,
		IdempotencyKey: p.IdempotencyKey,
	}
	var response appv1.BroadcastResponse
	err := l.callAPI(ctx, "broadcast", request, &response)
	if err == nil && response.Failed > 0 {
		return fmt.Errorf("the broadcast has failed: %v", response.Answers)
	}
	return err
}

// post sends a request and reads the response. It returns an *app.Error unless the status is 200.
func (l *link) post(
	ctx context.Context,
	t *http.Transport,
	path string,
	body []byte,
	header http.Header,
) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, l.url()+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header = header
	response, err := t.RoundTrip(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusOK {
		err = &app.Error{Code: response.StatusCode, Message: strings.TrimSpace(string(body))}
	}
	return response, body, err
}

func (l *link) bearerHeader(contentType string) http.Header {
	return http.Header{"Authorization": {"Bearer " + l.secret}, "Content-Type": {contentType}}
}

func (l *link) sendJSON(ctx context.Context, c call) error {
	_, _, err := l.post(ctx, l.http1, "/v1/"+c.method, codec.AppendMessage(nil, c.request),
		l.bearerHeader("application/json"))
	return err
}

// procedure returns the path of the call in gRPC, gRPC-Web and Connect.
func (c call) procedure() string {
	return "/hawser.app.v1.App/" + strings.ToUpper(c.method[:1]) + c.method[1:]
}

func (l *link) sendConnect(ctx context.Context, c call) error {
	body, err := proto.Marshal(c.request)
	if err == nil {
		header := l.bearerHeader("application/proto")
		header.Set("Connect-Protocol-Version", "1")
		_, _, err = l.post(ctx, l.http2, c.procedure(), body, header)
	}
	return err
}

func (l *link) sendGRPC(ctx context.Context, c call) error {
	return l.sendFramed(ctx, c, l.http2, "application/grpc")
}

func (l *link) sendGRPCWeb(ctx context.Context, c call) error {
	return l.sendFramed(ctx, c, l.http1, "application/grpc-web+proto")
}

// webStatus finds the status in the body of a gRPC-Web response, which ends with the trailers.
var webStatus = regexp.MustCompile(`(?i)grpc-status: *(\d+)`)

// sendFramed sends a call in the format that gRPC and gRPC-Web share.
func (l *link) sendFramed(ctx context.Context, c call, t *http.Transport, contentType string) error {
	message, err := proto.Marshal(c.request)
	if err != nil {
		return err
	}
	frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	response, body, err := l.post(ctx, t, c.procedure(), frame, l.bearerHeader(contentType))
	if err != nil {
		return err
	}
	status := cmp.Or(response.Header.Get("Grpc-Status"), response.Trailer.Get("Grpc-Status"))
	if match := webStatus.FindSubmatch(body); match != nil {
		status = string(match[1])
	}
	if status != "0" {
		return fmt.Errorf("the gRPC status is %q", status)
	}
	return nil
}

func (l *link) sendCentrifugo(ctx context.Context, c call) error {
	p := c.request.(*appv1.PublishRequest)
	request := fmt.Appendf(nil, `{"channel":%q,"data":%s,"tags":%s,"idempotency_key":%q}`,
		p.Channel, p.Data, encodeTags(p.Tags), p.IdempotencyKey)
	header := http.Header{"X-Api-Key": {l.secret}}
	if l.entrance.onClientPort {
		header = http.Header{"Authorization": {"apikey " + l.secret}}
	}
	_, body, err := l.post(ctx, l.http1, "/api/publish", request, header)
	if err != nil {
		return err
	}
	return errorIn(body)
}

func (l *link) sendPusher(ctx context.Context, c call) error {
	p := c.request.(*appv1.PublishRequest)
	path := "/apps/" + c.tenant + "/events"
	body := fmt.Appendf(nil, `{"name":%q,"channel":%q,"data":%q}`, p.Event, p.Channel, p.Data)
	query := fmt.Sprintf("auth_key=%s&auth_timestamp=%d&auth_version=1.0&body_md5=%x",
		c.tenant, time.Now().Unix(), md5.Sum(body))
	signature := subscriber.SignPusher(l.secret, "POST\n"+path+"\n"+query)
	_, _, err := l.post(ctx, l.http1, path+"?"+query+"&auth_signature="+signature, body, http.Header{})
	return err
}

// encodeTags returns tags as a JSON object.
func encodeTags(tags map[string]string) string {
	object, _ := json.Marshal(tags) // strings can always be encoded
	return string(object)
}

// errorIn returns an error unless a response is a JSON object without the field "error".
func errorIn(response []byte) error {
	var fields struct{ Error json.RawMessage }
	if err := json.Unmarshal(response, &fields); err != nil || fields.Error != nil {
		return fmt.Errorf("the response is %q", response)
	}
	return nil
}
