package clients

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// app is a simulated backend that publishes through NATS. On a channel with history, it
// retries each publication with the same message ID until JetStream acknowledges the
// publication.
type app struct {
	// Immutable after startApp.
	cfg     *Config
	name    string // for example, "a0"
	plan    scenario.App
	nc      *nats.Conn
	js      jetstream.JetStream
	targets []Target
	stop    context.CancelFunc

	running sync.WaitGroup // tracks the writer goroutines

	mu      sync.Mutex
	streams map[string]streamEnd // keyed by JetStream stream name
}

// streamEnd is the latest acknowledged position in a JetStream stream.
type streamEnd struct {
	epoch string
	last  uint64
}

// writers is the maximum number of publications that a simulated backend can have in
// flight. At most one publication is in flight per channel.
const writers = 8

// startApp connects a backend, which publishes until it is closed. A backend has one instance in
// each region, which publishes to that region's channels. startApp returns nil if the instance has
// no channels or a publish rate of zero, or if the backend is a confirmingApp.
func (c *Config) startApp(number, regionIndex int, plan scenario.App) (*app, error) {
	region, all := c.Scenario.RegionNames()[regionIndex], Targets(c.Scenario, plan)
	a := &app{cfg: c, name: strings.TrimSuffix(fmt.Sprintf("a%d-%s", number, region), "-"), plan: plan, streams: make(map[string]streamEnd),
		targets: slices.DeleteFunc(slices.Clone(all), func(t Target) bool { return t.Region != region })}
	if len(a.targets) == 0 || plan.Rate <= 0 || plan.Confirm {
		return nil, nil
	}
	var err error
	if a.nc, err = c.NATS(region, a.name); err != nil {
		return nil, err
	}
	if a.js, err = jetstream.New(a.nc); err != nil {
		a.nc.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	a.stop = stop
	many := min(writers, len(a.targets))
	for k := range many {
		var mine []Target
		for i := k; i < len(a.targets); i += many {
			mine = append(mine, a.targets[i])
		}
		random, rate := c.newRand(appRandStream, regionIndex<<24+number*writers+k), plan.Rate*float64(len(mine))/float64(len(all))
		a.running.Go(func() { a.write(ctx, k, mine, rate, random) })
	}
	return a, nil
}

// write is the body of one publishing goroutine. Each of these goroutines publishes to a
// different set of channels. To preserve order, it waits for each acknowledgment before it
// continues.
func (a *app) write(ctx context.Context, writer int, targets []Target, rate float64, random *rand.Rand) {
	next := time.Now()
	for n := 0; ; n++ {
		next = next.Add(time.Duration(random.ExpFloat64() / rate * float64(time.Second)))
		if late := time.Since(next); late > time.Second {
			next = time.Now() // do not make up for publications skipped during an outage
		}
		if !ticks.Sleep(ctx, time.Until(next)) || ctx.Err() != nil {
			return
		}
		to := targets[random.IntN(len(targets))]
		id := fmt.Sprintf("%s.%d-%d", a.name, writer, n)
		data := []byte(id)
		if pad := a.plan.Size - len(data); pad > 0 {
			data = append(data, " "+strings.Repeat("x", pad)...)
		}
		a.cfg.RecordEvent(event.Event{Kind: event.Published, Client: a.name, Channel: to.FullName(), ID: id})
		if to.History {
			a.store(ctx, to, id, data)
			continue
		}
		_ = a.nc.Publish("hw.fire."+to.Tenant+"."+to.Channel, data) // at-most-once delivery
	}
}

// ackWithin is the time to wait for an acknowledgment before retrying. lastWithin is how
// long retries continue after the simulation has ended.
const (
	ackWithin  = 2 * time.Second
	lastWithin = 10 * time.Second
)

// store retries a publication until JetStream acknowledges it. After ctx is done, store
// keeps retrying for up to lastWithin, so that few publications have an unknown outcome.
func (a *app) store(ctx context.Context, to Target, id string, data []byte) {
	e := event.Event{Client: a.name, Channel: to.FullName(), ID: id}
	m := &nats.Msg{Subject: "hw.pub." + to.Tenant + "." + to.Channel, Data: data}
	var deadline time.Time
	for {
		once, cancel := context.WithTimeout(context.Background(), ackWithin)
		ack, err := a.js.PublishMsg(once, m, jetstream.WithMsgID(id))
		cancel()
		if err == nil {
			e.Kind, e.Seq, e.Epoch = event.Acked, ack.Sequence, a.epoch(ack)
			a.cfg.RecordEvent(e)
			return
		}
		if ctx.Err() != nil && deadline.IsZero() {
			deadline = time.Now().Add(lastWithin)
		}
		if !deadline.IsZero() && time.Now().After(deadline) {
			e.Kind, e.Text = event.Unknown, err.Error()
			a.cfg.RecordEvent(e)
			return
		}
		if !errors.Is(err, context.DeadlineExceeded) { // the publish failed immediately because NATS is unreachable or has no leader
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// epoch returns the cached epoch of the JetStream stream that sent ack. It refreshes the
// cache if the sequence number has gone backward, which means that the stream was
// recreated.
func (a *app) epoch(ack *jetstream.PubAck) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := a.streams[ack.Stream]
	if at.epoch == "" || ack.Sequence+writers < at.last {
		at = streamEnd{}
		ctx, cancel := context.WithTimeout(context.Background(), ackWithin)
		defer cancel()
		if stream, err := a.js.Stream(ctx, ack.Stream); err == nil {
			at.epoch = history.Epoch(stream.CachedInfo())
		}
	}
	at.last = max(at.last, ack.Sequence)
	a.streams[ack.Stream] = at
	return at.epoch
}

func (a *app) close() {
	a.stop()
	a.running.Wait()
	a.nc.Close()
}
