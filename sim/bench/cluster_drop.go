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
	// singleDrops is the number of times that the benchmark's "drop" phase closes a
	// client's connection.
	singleDrops = 200
	// droppedClients is the number of clients that the benchmark's "drop" phase disconnects
	// in turn.
	droppedClients = 10
)

// runDrop closes the connections of Go SDK clients one at a time and measures how long each
// client takes to reconnect.
func runDrop(ctx context.Context, s *clusterRun, r *Run) error {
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

// droppable is a Go SDK client whose connections the benchmark can close.
type droppable struct {
	client *client.Client
	back   chan time.Time // capacity 1; receives the time of each resubscription; never closed

	mu    sync.Mutex
	conns []net.Conn // guarded by mu; contains two connections while the client moves to another node
}

// newDroppable connects a client through the simulated load balancer.
func (s *clusterRun) newDroppable(ctx context.Context, channel string) (*droppable, error) {
	d := &droppable{back: make(chan time.Time, 1)}
	var err error
	d.client, err = client.New(client.Config{
		URL: "ws://balancer/ws/demo",
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if _, ours := s.clients.nodeAt("ws://" + address); !ours { // after a redirect, bypass the load balancer and dial the specified node
				address = s.clients.nextNode(0).String()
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
			default: // an unplanned disconnect caused this resubscription
			}
		},
		StableAfter: time.Millisecond, // reset the backoff between forced disconnects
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

// drop closes the client's connections and returns how long the client took to resubscribe.
func (d *droppable) drop(ctx context.Context) (time.Duration, error) {
	select {
	case <-d.back:
	default:
	}
	began := time.Now()
	d.mu.Lock()
	for _, conn := range d.conns {
		_ = conn.Close() // the connection may already be closed
	}
	d.conns = nil
	d.mu.Unlock()
	select {
	case at := <-d.back:
		return at.Sub(began), nil
	case <-time.After(clusterWait):
		return 0, fmt.Errorf("bench: a client did not reconnect within %v", clusterWait)
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

func (d *droppable) close() {
	ctx, cancel := context.WithTimeout(context.Background(), socketTimeout)
	defer cancel()
	_ = d.client.Close(ctx) // stopping the nodes closes any remaining connections
}
