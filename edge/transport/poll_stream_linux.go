package transport

import "hawser/edge/transport/sse"

// streamSocket is the view that an event stream has of its pollSocket.
type streamSocket struct{ s *pollSocket }

var _ sse.Socket = streamSocket{}

// bindStream makes an open socket carry an event stream. It must precede bind.
func (s *pollSocket) bindStream(d *sse.Direct) {
	s.state = &pollState{stream: d}
	s.loop.engine.events.Bind(d, streamSocket{s})
}

// stream returns the socket's event stream, or nil.
func (s *pollSocket) stream() *sse.Direct {
	if s.state == nil {
		return nil
	}
	return s.state.stream
}

// handleReplies processes the frames that an event stream sends on its client's behalf.
func (s *pollSocket) handleReplies() {
	if d := s.stream(); d != nil {
		s.handleFrames(d.TakeReplies())
	}
}

// Send implements sse.Socket. It ignores errors, because epoll also reports them.
func (k streamSocket) Send(b []byte) int {
	n, _ := k.s.send(b)
	return n
}

// Wake implements sse.Socket. If the socket is full, the event arrives once the client reads again.
func (k streamSocket) Wake() { k.s.wake() }

// Receive implements sse.Socket. It acts as the loop's goroutine, so commands need no queue.
func (k streamSocket) Receive(frames []byte) error {
	s := k.s
	s.loop.serving.Lock()
	defer s.loop.serving.Unlock()
	switch {
	case s.loop.engine.writesPaused.Load():
		return sse.ErrBusy
	case s.stage != stageOpen:
		return sse.ErrNoStream
	}
	defer s.recoverPanic()
	s.handleFrames(frames)
	return nil
}
