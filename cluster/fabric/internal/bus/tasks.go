package bus

import (
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// WakeMessage is an empty message that wakes a lane's dispatchLoop, so that the loop runs
// the functions queued with Post.
var WakeMessage = &nats.Msg{}

// A taskQueue holds the functions that other goroutines have posted to a dispatchLoop. They
// run in order, between messages. The queue holds at most a few functions for each channel
// with history, plus one for each Fetch call.
type taskQueue struct {
	pending atomic.Bool // true if any functions are queued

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
		default: // the message queue is full, so dispatchLoop will wake up anyway
		}
	}
	return true
}

// RunPosts runs the functions queued with Post. dispatchLoop calls it before handling each
// message.
func (n *Lane) RunPosts() {
	if !n.posts.pending.Load() {
		return
	}
	n.posts.pending.Store(false)
	for _, fn := range n.takePosts(false) {
		fn()
	}
}

// takePosts removes and returns the functions queued with Post. If the argument is true,
// subsequent calls to Post fail.
func (n *Lane) takePosts(end bool) []func() {
	n.posts.mu.Lock()
	defer n.posts.mu.Unlock()
	list := n.posts.list
	n.posts.list = nil
	n.posts.ended = n.posts.ended || end
	return list
}

// EndPosts runs the remaining queued functions and causes subsequent calls to Post to fail.
// It is called when the lane stops.
func (n *Lane) EndPosts() {
	for _, fn := range n.takePosts(true) {
		fn()
	}
	if n.History != nil {
		n.History.End()
	}
}

// Call runs fn on the lane's dispatch goroutine, and waits for it. It does nothing if the lane has stopped.
func (n *Lane) Call(fn func()) {
	done := make(chan struct{})
	if n.Post(func() { defer close(done); fn() }) {
		<-done
	}
}
