package outbox

// PutPaced queues a frame whose Paced field is set. Paced frames have their own allowance.
// They count neither against the outbox size limit nor toward Bounds.Meter, so they never cause
// another frame to be rejected. PutPaced returns ErrOverflow if at least allowanceBytes of paced
// frames are already queued. The sender should then wait with AfterPaced.
func (o *Outbox) PutPaced(f *Frame, b Bounds, allowanceBytes int) (first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.sealed:
		return false, ErrSealed
	case o.queue != nil && int(o.queue.pacedBytes) >= allowanceBytes:
		return false, ErrOverflow
	}
	return o.put(f, b.Meter), nil
}

// Paced returns the total size of the paced frames that are not fully written.
func (o *Outbox) Paced() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil {
		return 0
	}
	return int(o.queue.pacedBytes)
}

// AfterPaced arranges for wake to be called once, when all paced frames have been written. It
// replaces any earlier function. If no paced frame is queued, AfterPaced returns false and wake
// is not called. The function is not called either if the frames are discarded because the
// connection closes. It runs under the outbox's lock, so it must not block or use the outbox.
func (o *Outbox) AfterPaced(wake func()) (waiting bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.queue.pacedBytes == 0 {
		return false
	}
	o.queue.wake = wake
	return true
}

// finishPaced records that the paced frame f has been written.
func (q *frameQueue) finishPaced(f *Frame) {
	if q.pacedBytes -= int32(f.Len()); q.pacedBytes == 0 && q.wake != nil {
		wake := q.wake
		q.wake = nil
		wake()
	}
}

// unpacedBytes returns the number of unwritten bytes that do not belong to paced frames. The
// queue must not be nil.
func (o *Outbox) unpacedBytes() int32 {
	q := o.queue
	if q.offset > 0 && q.frames[q.head].Paced {
		return o.bytes - q.pacedBytes + int32(q.offset)
	}
	return o.bytes - q.pacedBytes
}
