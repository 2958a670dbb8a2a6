//go:build slow

package actors

import (
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"hawser/proto/codec"
)

// TestSubscriptionBoundaries subscribes and unsubscribes while publications arrive
// continuously. It verifies that no publication arrives before the subscribed message or
// after the unsubscribed message, and that none is missing in between.
func TestSubscriptionBoundaries(t *testing.T) {
	const clients, rounds = 6, 200
	w := newWorld(t, nil)
	stop := make(chan struct{}) // closed when the clients are done
	var publishing, all sync.WaitGroup
	publishing.Go(func() {
		for n := 1; ; n++ {
			select {
			case <-stop:
				return
			default:
				w.system.Deliver("acme", "news", 0, strconv.AppendInt(nil, int64(n), 10))
				runtime.Gosched()
			}
		}
	})
	for range clients {
		all.Go(func() {
			c := w.dial("ann")
			for i := range rounds {
				c.say(subscribeMessage(1, "news"))
				if i%3 != 0 {
					w.waitFor(c, "subscribed")
				}
				c.say(unsubscribeMessage(2, "news"))
				w.waitFor(c, "unsubscribed")
				if err := checkBoundaries(c.take()); err != nil {
					t.Errorf("round %d: %v", i, err)
					return
				}
			}
		})
	}
	all.Wait()
	close(stop)
	publishing.Wait()
}

func checkBoundaries(frames []string) error {
	subscribed := false
	last := 0
	for _, f := range frames {
		m, err := codec.DecodeServer(codec.JSON, []byte(f))
		if err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
		p := m[0].GetPublication()
		n, _ := strconv.Atoi(string(p.GetData()))
		switch {
		case m[0].GetSubscribed() != nil:
			subscribed, last = true, 0
		case m[0].GetUnsubscribed() != nil:
			subscribed = false
		case p == nil:
		case !subscribed:
			return fmt.Errorf("publication %d outside a subscription", n)
		case last != 0 && n != last+1:
			return fmt.Errorf("publication %d after %d", n, last)
		default:
			last = n
		}
	}
	return nil
}
