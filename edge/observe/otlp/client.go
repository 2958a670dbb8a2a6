package otlp

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	otlpv1 "hawser/proto/otlp/v1"
)

// maxAnswer bounds what is read of an answer, which has a sentence at most.
const maxAnswer = 64 << 10

// client sends the requests of one signal. One goroutine uses it.
type client struct {
	to        Exporter
	method    string       // of gRPC
	web       *http.Client // nil: to be made, as before the first request and after a failure
	notBefore time.Time    // the collector asked for no requests until then
}

// failure is why a collector has not taken a request.
type failure struct {
	error
	final bool          // the same request would fail again
	after time.Duration // the delay that the collector asks for; 0: none
}

// throttled returns how long the collector still wants to receive no request.
func (c *client) throttled() time.Duration { return max(0, time.Until(c.notBefore)) }

// send waits for the response until ctx ends or Exporter.Timeout expires. The error is a
// *failure. If the collector rejects only a part of the request, the response says so.
func (c *client) send(ctx context.Context, request proto.Message) (answer *otlpv1.ExportResponse, err error) {
	if c.to.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.to.Timeout)
		defer cancel()
	}
	if c.web == nil {
		if c.web, err = c.to.open(); err != nil {
			return nil, &failure{error: err}
		}
	}
	began := time.Now()
	if c.to.GRPC {
		answer, err = c.call(ctx, request)
	} else {
		answer, err = c.post(ctx, request)
	}
	var failed *failure
	if !errors.As(err, &failed) {
		return answer, nil
	}
	c.close() // the files of TLS are read again
	c.notBefore = time.Now().Add(failed.after)
	if ctx.Err() == context.DeadlineExceeded {
		err = &failure{error: fmt.Errorf("no response within %s", time.Since(began).Round(100*time.Millisecond))}
	}
	return nil, err
}

func (c *client) close() {
	if c.web != nil {
		c.web.CloseIdleConnections()
		c.web = nil
	}
}

// open reads the files of TLS.
func (x Exporter) open() (*http.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = new(tls.Config)
	if x.CAFile != "" {
		text, err := os.ReadFile(x.CAFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate in PEM", x.CAFile)
		}
	}
	if x.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(x.CertFile, x.KeyFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig.Certificates = []tls.Certificate{pair}
	}
	if x.GRPC {
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetHTTP2(true)
		transport.Protocols.SetUnencryptedHTTP2(true)
	}
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}

// post is OTLP/HTTP.
func (c *client) post(ctx context.Context, request proto.Message) (*otlpv1.ExportResponse, error) {
	body, err := proto.Marshal(request)
	if err != nil {
		return nil, &failure{error: err, final: true}
	}
	if c.to.Gzip {
		body = compress(body)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.to.URL, bytes.NewReader(body))
	if err != nil {
		return nil, &failure{error: err, final: true}
	}
	for name, value := range c.to.Header {
		r.Header.Set(name, value)
	}
	r.Header.Set("Content-Type", "application/x-protobuf")
	r.Header.Set("User-Agent", "hawser")
	if c.to.Gzip {
		r.Header.Set("Content-Encoding", "gzip")
	}
	response, err := c.web.Do(r)
	if wrapped := (*url.Error)(nil); errors.As(err, &wrapped) {
		err = wrapped.Err // without the URL, whose query may hold a key
	}
	if err != nil {
		return nil, &failure{error: err}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	if err != nil || len(text) > maxAnswer {
		text = nil // the status alone decides: to send accepted data again would duplicate it
	}
	return readResponse(response, text)
}

func compress(body []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	z.Write(body) // a bytes.Buffer takes all
	z.Close()
	return b.Bytes()
}

// call is OTLP/gRPC.
func (c *client) call(ctx context.Context, request proto.Message) (*otlpv1.ExportResponse, error) {
	switch m := request.(type) {
	case *otlpv1.ExportMetricsRequest:
		return callGRPC(ctx, c, m)
	case *otlpv1.ExportTraceRequest:
		return callGRPC(ctx, c, m)
	}
	panic(fmt.Sprintf("telemetry: unknown request %T", request))
}

func callGRPC[Q any](ctx context.Context, c *client, request *Q) (*otlpv1.ExportResponse, error) {
	options := []connect.ClientOption{connect.WithGRPC(), connect.WithReadMaxBytes(maxAnswer)}
	if c.to.Gzip {
		options = append(options, connect.WithSendGzip())
	}
	r := connect.NewRequest(request)
	for name, value := range c.to.Header {
		r.Header().Set(name, value)
	}
	answer, err := connect.NewClient[Q, otlpv1.ExportResponse](c.web, c.to.URL+c.method, options...).CallUnary(ctx, r)
	if err != nil {
		return nil, grpcFailure(err)
	}
	return answer.Msg, nil
}
