package tcp

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// PausableListener is a client listener that can stop accepting for a while. New connections then
// wait in the kernel's accept queue.
type PausableListener struct {
	*net.TCPListener
	// Inherited must be set if the listener was created from a descriptor. Package net replaces
	// the keepalive settings of the connections of such a listener, so Accept restores them.
	Inherited bool

	paused sync.Mutex // locked between Pause and Resume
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
	l.paused.Lock()
	defer l.paused.Unlock()
}

// Pause makes Accept block until Resume is called, even if the listener is closed.
func (l *PausableListener) Pause() {
	l.paused.Lock()
	_ = l.SetDeadline(time.Unix(1, 0)) // fails only if the listener is closed
}

// Resume undoes Pause.
func (l *PausableListener) Resume() {
	_ = l.SetDeadline(time.Time{})
	l.paused.Unlock()
}
