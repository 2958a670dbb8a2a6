package tcp

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// PausableListener is a listener that can stop accepting for a while. New connections then
// wait in the kernel's accept queue.
type PausableListener struct {
	*net.TCPListener
	// Inherited must be set if a client listener was created from a descriptor. Package net replaces
	// the keepalive settings of the connections of such a listener, so Accept restores them.
	Inherited bool

	resumed atomic.Pointer[chan struct{}] // nil unless paused; closed by Resume
}

// Accept implements net.Listener.
func (l *PausableListener) Accept() (net.Conn, error) {
	for {
		c, err := l.AcceptTCP()
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			l.awaitResume()
			continue
		case err != nil:
			return nil, err
		case l.Inherited:
			_ = c.SetKeepAliveConfig(keepAlive) // fails only if the client has disconnected
		}
		return c, nil
	}
}

func (l *PausableListener) awaitResume() {
	if resumed := l.resumed.Load(); resumed != nil {
		<-*resumed
	}
}

// Pause makes Accept block until Resume or Close is called.
func (l *PausableListener) Pause() {
	l.resumed.Store(new(make(chan struct{})))
	_ = l.SetDeadline(time.Unix(1, 0)) // fails only if the listener is closed
}

// Resume undoes Pause.
func (l *PausableListener) Resume() {
	_ = l.SetDeadline(time.Time{})
	if resumed := l.resumed.Swap(nil); resumed != nil {
		close(*resumed)
	}
}

// Close implements net.Listener.
func (l *PausableListener) Close() error {
	defer l.Resume()
	return l.TCPListener.Close()
}
