//go:build slow

package transport

import (
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	"hawser/actors"
	"hawser/edge/frame"
	"hawser/proto/codec"
)

// TestFlood_OthersGoOn verifies that clients that send frames continuously, without
// exceeding any rate limit, do not delay other clients. Their own deadlines must also
// expire on time.
func TestFlood_OthersGoOn(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			edge:   func(c *Config) { c.CloseTimeout = 100 * time.Millisecond },
			actors: func(c *actors.Config) { c.RateMessages, c.RateBytes, c.ConnectTimeout = 0, 0, 2*time.Second },
		})
		var neighbours []*testClient
		for range 4 {
			neighbours = append(neighbours, r.connected(t))
		}
		var pongs []byte
		for len(pongs) < 1<<20 {
			pongs = frame.AppendMasked(pongs, frame.Pong, nil, [4]byte{})
		}
		var floods, begun sync.WaitGroup
		for range 4 { // enough to reach each loop
			conn, err := r.raw("/ws/demo", codec.JSON)
			if err != nil {
				t.Fatal(err)
			}
			begun.Add(1)
			floods.Go(func() {
				defer conn.Close()
				_, err := conn.Write(pongs)
				begun.Done()
				for err == nil {
					_, err = conn.Write(pongs)
				}
				if errors.Is(err, os.ErrDeadlineExceeded) {
					t.Error("a client that never connects was not cut while it sent")
				}
			})
		}
		defer floods.Wait()
		begun.Wait()
		for _, c := range neighbours {
			c.send(`{"id":9,"ping":{}}`)
			if m := c.next(); m.GetPong() == nil {
				t.Errorf("a neighbour got %v, want pong", m)
			}
		}
	})
}
