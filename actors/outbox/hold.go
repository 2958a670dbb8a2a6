package outbox

import "slices"

// Hold stops all writes until Release is called. Frames are still queued, subject to the usual
// limit. Seal ends a hold and discards the frames that were held back.
func (o *Outbox) Hold() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.held = !o.sealed
}

// Release ends a hold and queues f ahead of all frames that have not started to be written,
// regardless of the size limit, against which it does not count. The caller must then flush the socket.
func (o *Outbox) Release(f *Frame) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.held = false
	if o.sealed || f.Len() == 0 {
		return
	}
	o.put(f, nil)
	q := o.queue
	q.extraBytes += int32(f.Len())
	q.frames = slices.Insert(q.frames[:len(q.frames)-1], q.firstUnstarted(), f)
}

// Held reports whether Hold is in effect.
func (o *Outbox) Held() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.held
}
