package harness

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// AckWait is how long a Publisher waits for a JetStream acknowledgment before retrying.
const AckWait = 2 * time.Second

// Publisher sends numbered messages at a steady rate until it is stopped. For each name c,
// it publishes to two channels: c, which has history, and fire.c, which does not. A message
// on a channel with history is retried with the same message ID until JetStream
// acknowledges it.
type Publisher struct {
	t        *testing.T
	channels []string
	numbers  []atomic.Uint64 // number of the last message published on each channel
	fires    []atomic.Uint64
	retries  atomic.Uint64
	stopOnce context.CancelFunc
	running  sync.WaitGroup // tracks the goroutine that executes Publisher.run
}

// StartPublisher publishes to every channel once per interval until Stop is called.
func StartPublisher(t *testing.T, url string, channels []string, interval time.Duration) *Publisher {
	t.Helper()
	// With the default interval of two minutes between pings, the publisher would stay on a frozen node.
	nc, err := nats.Connect(url, nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.PingInterval(AckWait))
	if err != nil {
		t.Fatal(err)
	}
	js, err := nc.JetStream()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	p := &Publisher{t: t, channels: channels, numbers: make([]atomic.Uint64, len(channels)), fires: make([]atomic.Uint64, len(channels)), stopOnce: cancel}
	p.running.Go(func() {
		defer nc.Close()
		p.run(ctx, js, nc, interval)
	})
	t.Cleanup(p.Stop)
	return p
}

// Stop stops publishing and waits for the last acknowledgment. It is safe to call more than
// once.
func (p *Publisher) Stop() {
	p.stopOnce()
	p.running.Wait()
}

// run spreads the publications evenly over the interval, so that traffic is steady.
func (p *Publisher) run(ctx context.Context, js nats.JetStreamContext, nc *nats.Conn, interval time.Duration) {
	ticker := time.NewTicker(interval / time.Duration(len(p.channels)))
	defer ticker.Stop()
	for i := 0; ; i = (i + 1) % len(p.channels) {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		p.publish(js, i)
		n := p.fires[i].Add(1)
		_ = nc.Publish("hw.fire.demo.fire."+p.channels[i], strconv.AppendUint(nil, n, 10)) // publications without history are not acknowledged
	}
}

// publish sends the next numbered message on a channel and waits until the message is
// stored. It keeps retrying for as long as the test runs, because clients would count a
// skipped number as a lost message.
func (p *Publisher) publish(js nats.JetStreamContext, i int) {
	channel, n := p.channels[i], p.numbers[i].Load()+1
	m := nats.NewMsg("hw.pub.demo." + channel)
	m.Data = strconv.AppendUint(nil, n, 10)
	for p.t.Context().Err() == nil {
		_, err := js.PublishMsg(m, nats.MsgId(fmt.Sprintf("%s/%d", channel, n)), nats.AckWait(AckWait))
		if err == nil {
			p.numbers[i].Store(n)
			return
		}
		p.retries.Add(1)
	}
}

// Published returns how many messages have been published to channels with history so far.
func (p *Publisher) Published() (sum uint64) {
	for i := range p.numbers {
		sum += p.numbers[i].Load()
	}
	return sum
}
