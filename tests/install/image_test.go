//go:build slow

package install

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/proto/support/freeport"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestImage runs the container image with its default configuration, runs its health check
// and publishes to a client. It then simulates an upgrade by recreating the container with
// a different host name and the same volume.
func TestImage(t *testing.T) {
	required(t, "git")
	if runtime.GOOS != "linux" {
		t.Skip("the image is for Linux")
	}
	e := newEngine(t, filepath.Join(dist(t), "hawser-image-"+runtime.GOARCH+".tar"))
	t.Logf("the image runs %s", e)
	secret, token := strings.Repeat("s", 43), "t0ken"
	env := []string{
		"HAWSER_AUTH_HMAC_SECRET=" + secret,
		"HAWSER_NATS_TOKEN=" + token,
		"HAWSER_VERSION=1.0",
		"HAWSER_EDGE_LISTEN=127.0.0.1:0",
		"HAWSER_NATS_LISTEN=127.0.0.1:0",
		"HAWSER_CLUSTER_LISTEN=127.0.0.1:0",
		"HAWSER_ADMIN_LISTEN=" + freeAddress(t),
	}

	n := start(t, e.run("web-1", env))
	if n.name != "web-1" {
		t.Errorf("the node is %q, want the name of its host", n.name)
	}
	if out, err := e.exec(env, e.health()...).CombinedOutput(); err != nil {
		t.Errorf("the health check of a node that is ready: %v\n%s", err, out)
	}
	deliver(t, n, secret, token)
	n.stop(t)

	n = start(t, e.run("web-2", env))
	if n.name != "web-1" {
		t.Errorf("made anew the node is %q, want the name that its volume has", n.name)
	}
	deliver(t, n, secret, token)
}

// deliver publishes as a NATS backend and verifies that a client receives the message.
func deliver(t *testing.T, n *node, secret, natsToken string) {
	t.Helper()
	app, err := nats.Connect(n.nats, nats.Token(natsToken), nats.Timeout(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	receive(t, n.edge, secret, func() error { return app.Publish("hw.fire.demo.chat", []byte(`"hello"`)) })
}

// deliverOverHTTP is like deliver, but uses the HTTP API and the keys of "hawser config starter" in dir.
func deliverOverHTTP(t *testing.T, dir, edge, api string) {
	t.Helper()
	key := func(name string) string { return strings.TrimSpace(harness.MustRead(t, filepath.Join(dir, name))) }
	receive(t, edge, key("secret"), func() error {
		run(t, dir, environ(), "curl", "--fail-with-body", "--silent", "--show-error", "http://"+api+"/v1/publish",
			"-H", "Authorization: Bearer "+key("api-key"), "-d", `{"tenant":"demo","channel":"chat","data":"hello"}`)
		return nil
	})
}

// receive verifies that a client receives the message "hello" that the function publishes.
func receive(t *testing.T, edge, secret string, publish func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	token, err := auth.Mint(auth.MintOptions{Secret: secret, Tenant: "demo", User: "ann", TTL: time.Hour,
		Subscribe: []string{"chat"}})
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Config{URL: "ws://" + edge + "/ws/demo",
		Token: func(context.Context, client.TokenReason) (string, error) { return token, nil }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	got := make(chan string, 1)
	if _, err := c.Subscribe(ctx, "chat", func(_ context.Context, p client.Publication) {
		got <- string(p.Data)
	}); err != nil {
		t.Fatal(err)
	}
	if err := publish(); err != nil {
		t.Fatal(err)
	}
	select {
	case data := <-got:
		if data != `"hello"` {
			t.Errorf("the client got %s, want the message", data)
		}
	case <-ctx.Done():
		t.Error("the client got nothing")
	}
}

// freeAddress returns an unused address. Port 0 does not work here, because the health
// check needs the port in advance.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := freeport.Hold(testkit.Host(t))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// image holds the parts of a "docker save" archive that the tests need.
type image struct {
	Config struct {
		User        string
		Entrypoint  []string
		Cmd         []string
		Healthcheck struct{ Test []string }
	}
	layer string // name of the layer in the archive
}

func readImage(t *testing.T, archive string) *image {
	t.Helper()
	var list []struct {
		Config string
		Layers []string
	}
	err := json.Unmarshal(entry(t, archive, "manifest.json"), &list)
	if err != nil || len(list) != 1 || len(list[0].Layers) != 1 {
		t.Fatalf("manifest.json has %+v (%v), want one image with one layer", list, err)
	}
	i := &image{layer: list[0].Layers[0]}
	if err := json.Unmarshal(entry(t, archive, list[0].Config), i); err != nil {
		t.Fatal(err)
	}
	if len(i.Config.Healthcheck.Test) < 2 || i.Config.Healthcheck.Test[0] != "CMD" {
		t.Fatalf("the health check is %q, want a command without a shell", i.Config.Healthcheck.Test)
	}
	return i
}

// entry reads one file from a tar archive.
func entry(t *testing.T, archive, name string) []byte {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for r := tar.NewReader(f); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			t.Fatalf("%s has no %s", archive, name)
		}
		if err != nil {
			t.Fatal(err)
		}
		if header.Name != name {
			continue
		}
		body, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
}
