package bus

import (
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// WakeMessage is put on a lane's channel to have its dispatchLoop look at its
// posts. It carries nothing.
var WakeMessage = &nats.Msg{}

// posts are calls for a dispatchLoop from other goroutines. They run between
// two messages, in order. One channel with history has a few of them at most,
// and each Fetch has one.
type posts struct {
	pending atomic.Bool // list is not empty

	mu    sync.Mutex
	list  []func()
	ended bool
}

// Post has fn called on the lane's dispatchLoop. It never blocks. It returns
// false once the loop has ended.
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
		default: // it is full: the next message wakes the loop as well
		}
	}
	return true
}

// RunPosts calls what was posted. dispatchLoop calls it before each message.
func (n *Lane) RunPosts() {
	if !n.posts.pending.Load() {
		return
	}
	n.posts.pending.Store(false)
	for _, fn := range n.takePosts(false) {
		fn()
	}
}

// takePosts empties the list; end refuses further ones.
func (n *Lane) takePosts(end bool) []func() {
	n.posts.mu.Lock()
	defer n.posts.mu.Unlock()
	list := n.posts.list
	n.posts.list = nil
	n.posts.ended = n.posts.ended || end
	return list
}

// EndPosts runs what was posted and refuses the rest: the lane has ended.
func (n *Lane) EndPosts() {
	for _, fn := range n.takePosts(true) {
		fn()
	}
	if n.Follower != nil {
		n.Follower.End()
	}
}
