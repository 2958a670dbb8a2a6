//go:build slow

package handover

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/textfile"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// starterChannels has a channel for each way in which the starter configuration grants access: to every user, to
// the channel's own user, and by the token.
var starterChannels = []string{"chat", "user:ann", "private:ann"}

// TestQuickStartApplication upgrades a node that runs the previous release's starter configuration, and rolls it
// back. No client may be disconnected, and every subscription must keep delivering, also after a refresh and after
// the expiry of the token with which it was made.
func TestQuickStartApplication(t *testing.T) {
	t.Parallel()
	tree, old := harness.Previous.Build(t)
	present := harness.HawserBinary(t)
	app := startStarter(t, old)
	lasting := app.mintToken()
	stream := app.followChannels(lasting)
	first := app.mintToken("--ttl=20s")
	app.offerToken(first)
	page, sdk := app.openPage(tree), app.dialSDK()
	witness, _ := harness.ConnectRaw(t, app.Process, fmt.Sprintf(`"token":%q`, first)) // it never refreshes

	var published [][]byte
	wantDelivery := func(step string) {
		t.Helper()
		for _, channel := range starterChannels {
			text := channel + " " + step
			app.publish(channel, text)
			published = append(published, []byte(strconv.Quote(text)))
			page.want(text)
			stream.wantPublication(text)
			sdk.received.Want(t, published...)
		}
	}
	wantDelivery("before the upgrade")
	app.install(present)
	app.upgrade(4, 0)
	wantDelivery("after the upgrade")

	app.offerToken(lasting)
	page.refresh()
	must(t, sdk.RefreshToken(testkit.Context(t)))
	wantDelivery("after the refresh")
	if code, _ := witness.Closed(); code != 4401 {
		t.Fatalf("the client with the first token was closed with code %d, want 4401", code)
	}
	witness.Ended()
	wantDelivery("after the expiry of the first token")

	app.install(old)
	app.upgrade(3, 0)
	wantDelivery("after the rollback")
	if got := sdk.dials.Load(); got != 1 {
		t.Errorf("the Go SDK has opened %d connections, want 1", got)
	}
}

// starterApp is a node with the files of "hawser config starter", and the backend that uses them.
type starterApp struct {
	*node
	binary    string // has written the files, and signs the tokens
	dir       string
	api       string // host:port
	tokenFile string // has the token that the SDKs get next
}

func startStarter(t *testing.T, binary string) *starterApp {
	dir := t.TempDir()
	a := &starterApp{
		node:      &node{t: t, program: filepath.Join(t.TempDir(), "hawser")},
		binary:    binary,
		dir:       dir,
		api:       freeAddress(t),
		tokenFile: filepath.Join(dir, "token"),
	}
	a.install(binary)
	a.run("config", "starter", "--out", filepath.Join(dir, "hawser.yml"))
	a.Process = harness.Start(t, harness.Setup{
		Binary: a.program,
		Config: harness.MustRead(t, filepath.Join(dir, "hawser.yml")),
		Args: append(slowPings(),
			"--auth.hmac_secret_file="+filepath.Join(dir, "secret"), // the harness copies the file elsewhere
			"--auth.leeway=1s", // shortens the wait for the expiry
			"--applications.listen="+a.api,
			"--nats.listen="+freeAddress(t),
		),
	})
	return a
}

func (a *starterApp) run(args ...string) string {
	a.t.Helper()
	stdout, stderr, code := harness.RunBinary(a.t, a.binary, nil, args...)
	if code != 0 {
		a.t.Fatalf("hawser %s: exit code %d: %s", strings.Join(args, " "), code, stderr)
	}
	return strings.TrimSpace(stdout)
}

func (a *starterApp) mintToken(flags ...string) string {
	a.t.Helper()
	return a.run(append([]string{"token", "gen", "--config", filepath.Join(a.dir, "hawser.yml"),
		"--tenant", "demo", "--user", "ann", "--sub", "private:ann"}, flags...)...)
}

func (a *starterApp) offerToken(token string) {
	must(a.t, textfile.Replace(a.tokenFile, []byte(token)))
}

func (a *starterApp) publish(channel, text string) {
	a.t.Helper()
	request, err := http.NewRequestWithContext(testkit.Context(a.t), http.MethodPost, "http://"+a.api+"/v1/publish",
		strings.NewReader(fmt.Sprintf(`{"tenant":"demo","channel":%q,"data":%q}`, channel, text)))
	must(a.t, err)
	key := strings.TrimSpace(harness.MustRead(a.t, filepath.Join(a.dir, "api-key")))
	request.Header.Set("Authorization", "Bearer "+key)
	response, err := harness.Web.Do(request)
	must(a.t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		a.t.Fatalf("publishing %q: got %s", text, response.Status)
	}
}

// followChannels opens an event stream, as curl does in the quick start.
func (a *starterApp) followChannels(token string) *eventSource {
	a.t.Helper()
	c := a.dial(a.t, nil)
	_, err := fmt.Fprintf(c.Conn, "GET /ws/demo?channel=%s HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n"+
		"Authorization: Bearer %s\r\n\r\n", strings.Join(starterChannels, "&channel="), token)
	must(a.t, err)
	s := (&eventSource{t: a.t, conn: c.Conn}).wantOpen(`"subscribed"`)
	for range starterChannels[1:] {
		s.want(`"subscribed"`)
	}
	return s
}

// wantPublication requires a publication to be the next event, apart from the notices that an upgrade may cause.
func (s *eventSource) wantPublication(text string) {
	s.t.Helper()
	must(s.t, s.conn.SetReadDeadline(time.Now().Add(testkit.Patience)))
	event := s.want()
	for strings.Contains(event, `{"degraded":`) || strings.HasPrefix(event, ":") {
		event = s.want()
	}
	if !strings.Contains(event, `"publication"`) || !strings.Contains(event, text) {
		s.t.Fatalf("got the event %q, want the publication %q", event, text)
	}
}

// starterSDK is a client with the current Go SDK.
type starterSDK struct {
	*client.Client
	dials    atomic.Int32
	received harness.Sink
}

func (a *starterApp) dialSDK() *starterSDK {
	a.t.Helper()
	s := new(starterSDK)
	s.Client = harness.DialSDK(a.t, a.Process, client.Config{
		Token: func(context.Context, client.TokenReason) (string, error) {
			token, err := os.ReadFile(a.tokenFile)
			return string(token), err
		},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			s.dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		OnResubscribed: func(_ context.Context, r client.Resubscribed) {
			a.t.Errorf("a subscription of the Go SDK was interrupted: %+v", r)
		},
	})
	for _, channel := range starterChannels {
		_, err := s.Subscribe(testkit.Context(a.t), channel,
			func(_ context.Context, p client.Publication) { s.received.Add(p.Data) })
		must(a.t, err)
	}
	return s
}

// starterPage runs testdata/page.mjs.
type starterPage struct {
	t        *testing.T
	input    io.Writer
	output   harness.Log
	expected string // all output so far
}

// openPage starts a page with the JavaScript SDK of a source tree. An open page keeps the SDK that it has loaded.
func (a *starterApp) openPage(tree string) *starterPage {
	t := a.t
	t.Helper()
	words := harness.NodeCommand(t)
	if words == nil {
		t.Skip("the test needs Node.js")
	}
	words = append(words, "--no-warnings", "testdata/page.mjs",
		filepath.Join(tree, "edge/client/js/dist/hawser.js"), "ws://"+a.Edge+"/ws/demo", a.tokenFile)
	p := &starterPage{t: t}
	command := exec.CommandContext(t.Context(), words[0], append(words[1:], starterChannels...)...)
	command.Stdout, command.Stderr = &p.output, &p.output
	harness.Tie(command)
	var err error
	p.input, err = command.StdinPipe()
	must(t, err)
	must(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // the process is killed when the test ends
	p.want("subscribed")
	return p
}

// want requires the page to print a line, and nothing else.
func (p *starterPage) want(line string) {
	p.t.Helper()
	p.expected += line + "\n"
	testkit.Poll(func() bool { return len(p.output.String()) >= len(p.expected) })
	if got := p.output.String(); got != p.expected {
		p.t.Fatalf("the page has printed\n%swant\n%s", got, p.expected)
	}
}

func (p *starterPage) refresh() {
	p.t.Helper()
	_, err := fmt.Fprintln(p.input)
	must(p.t, err)
	p.want("refreshed")
}
