package bus

import (
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// WakeMessage is an empty message that is queued on a lane to make its dispatchLoop run the
// posted functions.
var WakeMessage = &nats.Msg{}

// A taskQueue holds the functions that other goroutines have posted to a dispatchLoop. They
// run in order, between messages. The queue holds at most a few functions for each channel
// with history, plus one for each Fetch call.
type taskQueue struct {
	pending atomic.Bool // true if list is not empty

	mu    sync.Mutex
	list  []func()
	ended bool
}

// Post schedules fn to run on the lane's dispatchLoop. It never blocks. It returns false if
// the loop has stopped.
func (n *Lane) Post(fn func()) bool {
	n.posts.mu.Lock()
	ended := n.posts.ended
	if !ended {
		n.posts.list = append(n.posts.list, fn)
	}
	n.posts.mu.Unlock()
	if ended {
		return false
	}
	if !n.posts.pending.Swap(true) {
		select {
		case n.In <- WakeMessage:
		default: // the queue is full, so the loop wakes up anyway
		}
	}
	return true
}

// RunPosts runs the posted functions. dispatchLoop calls it before handling each message.
func (n *Lane) RunPosts() {
	if !n.posts.pending.Load() {
		return
	}
	n.posts.pending.Store(false)
	for _, fn := range n.takePosts(false) {
		fn()
	}
}

// takePosts removes and returns the posted functions. If end == true, subsequent calls to
// Post fail.
func (n *Lane) takePosts(end bool) []func() {
	n.posts.mu.Lock()
	defer n.posts.mu.Unlock()
	list := n.posts.list
	n.posts.list = nil
	n.posts.ended = n.posts.ended || end
	return list
}

// EndPosts runs the remaining posted functions and causes subsequent calls to Post to fail.
// It is called when the lane stops.
func (n *Lane) EndPosts() {
	for _, fn := range n.takePosts(true) {
		fn()
	}
	if n.History != nil {
		n.History.End()
	}
}
