package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// listen serves f on a real socket.
func (f *fake) listen(t *testing.T, secure bool) *httptest.Server {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ws, err := f.upgrader.Upgrade(w, r); err == nil {
			ws.ReadLoop()
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // silences errors from clients that reject the certificate
	if secure {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(func() { f.kill(); server.Close() })
	return server
}

func TestTLS(t *testing.T) {
	f := newFake(t)
	server := f.listen(t, true)
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	c := start(t, f, func(cfg *Config) {
		cfg.URL = "wss" + strings.TrimPrefix(server.URL, "https") + "/ws/demo"
		cfg.Dial, cfg.TLS = nil, &tls.Config{RootCAs: roots}
	})
	connect(t, c)
	if err := c.Publish(t.Context(), "news", nil); err != nil {
		t.Error(err)
	}
	distrusts := start(t, f, func(cfg *Config) {
		cfg.URL, cfg.Dial = c.cfg.URL, nil
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	distrusts.cfg.OnState = func(context.Context, StateChange) {
		if state, _ := distrusts.State(); state == Suspended {
			cancel()
		}
	}
	var unknown x509.UnknownAuthorityError
	if err := distrusts.Connect(ctx); !errors.As(err, &unknown) {
		t.Errorf("without the root: got %v, want unknown authority", err)
	}
}

func BenchmarkReceive(b *testing.B) {
	for _, p := range []Protocol{Proto, JSON} {
		b.Run(string(p), func(b *testing.B) {
			f := newFake(b)
			c, err := New(Config{URL: "ws://hawser.test/ws/demo", Dial: f.dial, Protocol: p})
			if err != nil {
				b.Fatal(err)
			}
			if err := c.Connect(b.Context()); err != nil {
				b.Fatal(err)
			}
			left := make(chan struct{}, b.N)
			if _, err := c.Subscribe(b.Context(), "news", func(context.Context, Publication) {
				left <- struct{}{}
			}); err != nil {
				b.Fatal(err)
			}
			data := []byte(`{"text":"` + strings.Repeat("x", 100) + `"}`)
			b.ReportAllocs()
			b.ResetTimer()
			for range b.N {
				f.push("news", data)
			}
			for range b.N {
				<-left
			}
			b.StopTimer()
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if err := c.Close(ctx); err != nil {
				b.Error(err)
			}
		})
	}
}
