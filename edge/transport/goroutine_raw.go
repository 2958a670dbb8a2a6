package transport

import (
	"errors"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/proto/support/wakeup"
)

// errReadPaused interrupts tcp.ReadLoop, so that a paused connection holds no read buffer.
var errReadPaused = errors.New("transport: reading is paused")

var _ ports.ReadResumer = (*socket)(nil)

func (k *socket) isReadPaused() bool {
	c, ok := k.conn.(*actors.Conn)
	return ok && c.IsReadPaused(false) && !k.closeQueued.Load()
}

// awaitResume blocks while a raw connection must not be read.
func (k *socket) awaitResume() {
	if !k.isReadPaused() {
		return
	}
	wake := make(chan struct{}, 1) // never closed
	k.engine.pausedReaders.Store(k, wake)
	defer k.engine.pausedReaders.Delete(k)
	for k.isReadPaused() {
		<-wake
	}
}

// ResumeReading implements ports.ReadResumer.
func (k *socket) ResumeReading() {
	if wake, ok := k.engine.pausedReaders.Load(k); ok {
		wakeup.Send(wake.(chan struct{}))
	}
}
