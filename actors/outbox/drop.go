package outbox

// Losses counts the frames that an outbox dropped under each slow-client policy.
type Losses struct{ Conflated, Oldest int }

// PutDropping is like TryPut, but drops publications to make room for f. It first drops
// each SlowConflate publication that is followed by a newer publication on the same
// channel. It then drops as many of the oldest SlowDropOldest publications as necessary,
// but only if that frees enough space.
//
// Any frame may displace such publications. A single pong would otherwise disconnect a slow
// client whose outbox is full.
//
// If f still does not fit, PutDropping returns an error. The error is errDropped if f's own
// policy allows dropping it, and ErrOverflow otherwise.
func (o *Outbox) PutDropping(f *Frame, b Bounds) (first bool, lost Losses, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sealed {
		return false, lost, ErrSealed
	}
	if !o.hasRoomFor(f, b.Bytes) && o.queue.lossy > 0 {
		lost.Conflated = o.conflate(f)
	}
	if !o.hasRoomFor(f, b.Bytes) && o.queue.lossy > 0 {
		lost.Oldest = o.dropOldest(min(o.excessBytes(f, b.Bytes), int(o.unpacedBytes())))
	}
	switch {
	case o.hasRoomFor(f, b.Bytes):
		return o.put(f, b.Meter), lost, nil
	case f.Slow == SlowDropOldest:
		lost.Oldest++
		return false, lost, errDropped
	}
	return false, lost, ErrOverflow
}

// DropLossy drops every frame whose slow-client policy allows dropping, except frames that
// are currently being written. It returns the number of bytes freed and the number of bytes
// still queued.
func (o *Outbox) DropLossy() (lost Losses, freed, left int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.sealed {
		return lost, 0, 0
	}
	before := int(o.bytes)
	if o.queue.lossy > 0 {
		lost.Conflated = o.conflate(nil)
		lost.Oldest = o.dropOldest(o.droppableBytes())
		o.finishRemoval()
	}
	return lost, before - int(o.bytes), int(o.bytes)
}

// Stuck returns the number of bytes that are queued because the socket is full, as reported
// to Bounds.Meter. It returns 0 after Seal, because the connection is then already closing.
func (o *Outbox) Stuck() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.sealed {
		return 0
	}
	return int(o.queue.metered)
}

// conflate drops each SlowConflate publication that is followed by a newer publication on
// the same channel. If next != nil, that frame is treated as the newest in the queue. The
// queue may end up empty, so the caller must either add a frame or call finishRemoval.
func (o *Outbox) conflate(next *Frame) (dropped int) {
	newest := make(map[any]bool)
	if next != nil && next.Slow == SlowConflate {
		newest[next.Topic] = true
	}
	return o.dropFrames(len(o.queue.frames), func(f *Frame) bool {
		if f.Slow != SlowConflate {
			return false
		}
		superseded := newest[f.Topic]
		newest[f.Topic] = true
		return superseded
	})
}

// dropOldest drops SlowDropOldest publications, oldest first, until it has freed the given
// number of bytes. If it cannot free that many bytes, it does not drop anything.
func (o *Outbox) dropOldest(bytes int) (dropped int) {
	q := o.queue
	end, freed := q.firstUnstarted(), 0
	for ; end < len(q.frames) && freed < bytes; end++ {
		if f := q.frames[end]; f.Slow == SlowDropOldest {
			freed += f.Len()
		}
	}
	if freed < bytes {
		return 0
	}
	return o.dropFrames(end, func(f *Frame) bool { return f.Slow == SlowDropOldest })
}

// droppableBytes returns the maximum number of bytes that dropOldest could free.
func (o *Outbox) droppableBytes() (bytes int) {
	q := o.queue
	for _, f := range q.frames[q.firstUnstarted():] {
		if f.Slow == SlowDropOldest {
			bytes += f.Len()
		}
	}
	return bytes
}

// dropFrames removes the frames that shouldDrop selects. It considers only unwritten frames
// before the given end index and visits them from newest to oldest. The remaining frames
// are shifted toward that index, so the running time does not depend on the number of
// frames after the index.
func (o *Outbox) dropFrames(end int, shouldDrop func(*Frame) bool) (dropped int) {
	q := o.queue
	unstarted, to := q.firstUnstarted(), end
	for i := end - 1; i >= unstarted; i-- {
		f := q.frames[i]
		if shouldDrop(f) {
			o.subtractFrame(f)
			dropped++
			continue
		}
		to--
		q.frames[to] = f
	}
	head := to - (unstarted - q.head)
	copy(q.frames[head:to], q.frames[q.head:unstarted])
	clear(q.frames[q.head:head])
	q.head = head
	q.reportStuck(min(q.metered, o.unpacedBytes()))
	return dropped
}
