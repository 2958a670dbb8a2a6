package clients

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/ticks"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Entrance is an address at which one node accepts publications from backends.
type Entrance struct {
	Node string
	URL  string // http:// for the backend API, or nats:// for the embedded NATS server
}

// apiKey is the key with which simulated backends call the HTTP API.
const apiKey = "key-of-simulated-backends"

// APIKeyEntry returns the entry of applications.keys that a confirming app needs.
func APIKeyEntry() string { return fmt.Sprintf("sim:*:publish:%x", sha256.Sum256([]byte(apiKey))) }

// NeedsAPI reports whether a backend of s calls the nodes' HTTP API.
func NeedsAPI(s *scenario.Scenario) bool {
	return slices.ContainsFunc(s.Apps, func(a scenario.App) bool { return a.Confirm })
}

// confirmingApp is a simulated backend that publishes through every entrance, whether or not
// its node is ready.
type confirmingApp struct {
	stop    context.CancelFunc
	running sync.WaitGroup // tracks one goroutine for each entrance
}

func (c *Config) startConfirmingApp(number int, plan scenario.App) *confirmingApp {
	ctx, stop := context.WithCancel(context.Background())
	a, entrances := &confirmingApp{stop: stop}, c.Entrances()
	for i, at := range entrances {
		scheme, _, _ := strings.Cut(at.URL, ":")
		w := &entranceWriter{
			Entrance: at,
			cfg:      c,
			name:     fmt.Sprintf("a%d-%s-%s", number, at.Node, scheme),
			targets:  slices.DeleteFunc(Targets(c.Scenario, plan), func(t Target) bool { return t.Region != c.Scenario.RegionOf(at.Node) }),
			size:     plan.Size,
			rate:     plan.Rate / float64(len(entrances)),
			random:   c.newRand(confirmRandStream, number<<16+i),
		}
		if len(w.targets) > 0 && w.rate > 0 {
			a.running.Go(func() { w.run(ctx) })
		}
	}
	return a
}

func (a *confirmingApp) close() {
	a.stop()
	a.running.Wait()
}

// entranceWriter publishes through one entrance, one publication at a time. Its fields are owned
// by run.
type entranceWriter struct {
	Entrance
	cfg     *Config
	name    string // for example, "a0-n2-http"
	targets []Target
	size    int     // bytes per publication
	rate    float64 // publications per second
	random  *rand.Rand
	nc      *nats.Conn // nil until the first connection to a NATS port
}

func (w *entranceWriter) run(ctx context.Context) {
	defer func() { w.nc.Close() }()
	send := w.post
	if strings.HasPrefix(w.URL, "nats:") {
		send = w.flush
	}
	failures := 0
	for n := 0; ticks.Sleep(ctx, time.Duration(w.random.ExpFloat64()/w.rate*float64(time.Second))); n++ {
		to := w.targets[w.random.IntN(len(w.targets))]
		e := event.Event{
			Kind: event.Published,
			// A publication that has timed out may arrive after its successor, so each failure
			// starts a new publisher for the checks of order.
			Client:  fmt.Sprintf("%s.%d", w.name, failures),
			Node:    w.Node,
			Channel: to.FullName(),
			ID:      fmt.Sprintf("%s-%d", w.name, n),
			OK:      true,
		}
		w.cfg.RecordEvent(e)
		bounded, cancel := context.WithTimeout(ctx, ackWithin)
		err := send(bounded, to, e.ID+" "+strings.Repeat("x", max(w.size-len(e.ID), 0)))
		cancel()
		if e.Kind, e.OK = event.Confirmed, false; err != nil {
			e.Kind, e.Text = event.Unknown, err.Error()
			failures++
		}
		w.cfg.RecordEvent(e)
	}
}

// post publishes through the HTTP API. Status 200 is the confirmation.
func (w *entranceWriter) post(ctx context.Context, to Target, data string) error {
	body, _ := json.Marshal(map[string]string{"tenant": to.Tenant, "channel": to.Channel, "data": data}) // cannot fail for strings
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL+"/v1/publish", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+apiKey)
	response, err := w.cfg.HTTP.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(text))
	}
	return err
}

// flush publishes through the NATS port. The server's reply to the following PING is the
// confirmation. The connection is never moved to another server.
func (w *entranceWriter) flush(ctx context.Context, to Target, data string) (err error) {
	if w.nc == nil || w.nc.IsClosed() {
		if w.nc, err = nats.Connect(w.URL, nats.Name(w.name), nats.NoReconnect(), nats.Timeout(ackWithin)); err != nil {
			return err
		}
	}
	if err := w.nc.Publish("hw.fire."+to.Tenant+"."+to.Channel, []byte(data)); err != nil {
		return err
	}
	return w.nc.FlushWithContext(ctx)
}
