package outbound

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestMain fails the run if the tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

var schemes = []string{"http", "https", "grpc", "grpcs"}

// server is a test backend whose connections can go silent. It serves these paths:
//
//	/        responds with the server's address and the request body
//	/slow    never responds
//	/stream  sends one byte for each value received from the ticks channel
//	/flood   sends data as fast as possible
type server struct {
	*httptest.Server
	ticks   chan struct{}
	flooded atomic.Int64
	open    atomic.Int64

	mu    sync.Mutex
	conns []*mutableConn
}

type mutableConn struct {
	net.Conn
	muted atomic.Bool
}

func (c *mutableConn) Write(b []byte) (int, error) {
	if c.muted.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

type listener struct {
	net.Listener
	server *server
}

func (l listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &mutableConn{Conn: socket}
	l.server.mu.Lock()
	defer l.server.mu.Unlock()
	l.server.conns = append(l.server.conns, c)
	return c, nil
}

func startServer(t *testing.T, scheme, address string) *server {
	t.Helper()
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Skipf("the test needs the address %s: %v", address, err)
	}
	s := &server{ticks: make(chan struct{})}
	s.Server = &httptest.Server{Listener: listener{ln, s}, EnableHTTP2: true,
		Config: &http.Server{Handler: s, Protocols: new(http.Protocols), ErrorLog: log.New(io.Discard, "", 0)}}
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetHTTP2(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		s.open.Add(map[http.ConnState]int64{http.StateNew: 1, http.StateClosed: -1}[state])
	}
	if strings.HasSuffix(scheme, "s") {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(func() { s.CloseClientConnections(); s.Close() })
	return s
}

func (s *server) address() string { return s.Listener.Addr().String() }

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	switch r.URL.Path {
	case "/slow":
		<-r.Context().Done()
	case "/stream":
		for {
			w.(http.Flusher).Flush()
			select {
			case <-r.Context().Done():
				return
			case <-s.ticks:
				_, _ = w.Write([]byte{'x'})
			}
		}
	case "/flood":
		for chunk := make([]byte, 8<<10); ; s.flooded.Add(int64(len(chunk))) {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	case "/redirect":
		http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
	case "/headers":
		w.Header().Set("Padding", strings.Repeat("x", 2*maxHeaderBytes))
	default:
		_, _ = io.WriteString(w, s.address()+string(body))
	}
}

// mute silences all existing connections.
func (s *server) mute() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.muted.Store(true)
	}
}

// newTransport returns a Transport for s that uses a host name resolving to the given IP
// addresses.
func newTransport(t *testing.T, scheme string, s *server, ips ...string) *Transport {
	t.Helper()
	_, port, _ := net.SplitHostPort(s.address())
	cfg := Config{URL: scheme + "://example.com:" + port, LookupHost: func(context.Context, string) ([]string, error) { return ips, nil }}
	if s.TLS != nil {
		cfg.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		cfg.TLS.RootCAs.AddCert(s.Certificate())
	}
	transport, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(transport.Close)
	return transport
}

func open(ctx context.Context, transport *Transport, path, body string) (*http.Response, error) {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, transport.Origin()+path, strings.NewReader(body))
	return transport.Client().Do(r)
}

func mustOpen(t *testing.T, transport *Transport, path string) *http.Response {
	t.Helper()
	response, err := open(testkit.Context(t), transport, path, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return response
}

func post(ctx context.Context, transport *Transport, path, body string, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := open(ctx, transport, path, body)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

func mustPost(t *testing.T, transport *Transport, body string) string {
	t.Helper()
	text, err := post(t.Context(), transport, "/", body, testkit.Patience)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
