package bench

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"hawser/edge/client"
	"hawser/proto/latency"
)

const (
	// singleDrops is how many connections are dropped, one at a time.
	singleDrops = 200
	// droppedClients is how many clients they are of.
	droppedClients = 10
)

// playDrop ends single connections of clients of the Go SDK, and measures how
// long each takes to be connected again.
func playDrop(ctx context.Context, s *clusterStory, r *Run) error {
	var all []*droppable
	defer func() {
		for _, d := range all {
			d.close()
		}
	}()
	for i := range droppedClients {
		d, err := s.newDroppable(ctx, s.options.channel(i))
		if err != nil {
			return err
		}
		all = append(all, d)
	}
	var back latency.Histogram
	for i := range min(singleDrops, s.options.conns) {
		took, err := all[i%len(all)].drop(ctx)
		if err != nil {
			return err
		}
		back.Add(took, 1)
	}
	r.add("dropped_count", float64(back.Total()))
	r.addBack(&back)
	return nil
}

// droppable is a client of the Go SDK whose connections can be cut.
type droppable struct {
	client *client.Client
	back   chan time.Time // holds one: when the client was subscribed again; never closed

	mu    sync.Mutex
	conns []net.Conn // guarded by mu; two during a move
}

// newDroppable connects a client by way of the balancer.
func (s *clusterStory) newDroppable(ctx context.Context, channel string) (*droppable, error) {
	d := &droppable{back: make(chan time.Time, 1)}
	var err error
	d.client, err = client.New(client.Config{
		URL: "ws://balancer/ws/demo",
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if _, ours := s.clients.nodeAt("ws://" + address); !ours { // else the server sent the client there
				address = s.clients.turn().String()
			}
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err == nil {
				d.mu.Lock()
				defer d.mu.Unlock()
				d.conns = append(d.conns, conn)
			}
			return conn, err
		},
		OnResubscribed: func(context.Context, client.Resubscribed) {
			select {
			case d.back <- time.Now():
			default: // of a loss that was not ours
			}
		},
		StableAfter: time.Millisecond, // each drop counts as the first for long
	})
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	if err = d.client.Connect(ctx); err == nil {
		_, err = d.client.Subscribe(ctx, channel, func(context.Context, client.Publication) {})
	}
	if err != nil {
		d.close()
		return nil, fmt.Errorf("bench: %w", err)
	}
	return d, nil
}

// drop cuts the client off, and returns how long it took to be subscribed
// again.
func (d *droppable) drop(ctx context.Context) (time.Duration, error) {
	select {
	case <-d.back:
	default:
	}
	began := time.Now()
	d.mu.Lock()
	for _, conn := range d.conns {
		_ = conn.Close() // the client may have done so
	}
	d.conns = nil
	d.mu.Unlock()
	select {
	case at := <-d.back:
		return at.Sub(began), nil
	case <-time.After(clusterWait):
		return 0, fmt.Errorf("bench: a client did not come back within %v", clusterWait)
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

func (d *droppable) close() {
	ctx, cancel := context.WithTimeout(context.Background(), socketTimeout)
	defer cancel()
	_ = d.client.Close(ctx) // what is left ends with the nodes
}
