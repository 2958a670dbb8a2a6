package outbox

// PutBurst queues frames that do not count against the size limit, whatever their size. Unlike paced
// frames, they count toward Bounds.Meter. To keep the outbox bounded, the caller must wait until
// Undroppable is within the limit before it produces the next burst. The only error is ErrSealed.
func (o *Outbox) PutBurst(frames []*Frame, b Bounds) (first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sealed {
		return false, ErrSealed
	}
	for _, f := range frames {
		wasEmpty := o.put(f, b.Meter)
		first = first || wasEmpty
	}
	if q := o.queue; q != nil {
		// Droppable publications can keep the queue full forever, so they must not inherit the room of earlier bursts.
		q.extraBytes = int32(min(int(q.extraBytes)+TotalLen(frames), o.undroppableBytes()))
	}
	return first, nil
}

// Undroppable returns the number of unwritten bytes in unpaced frames with the policy SlowDisconnect.
// It returns 0 after Seal, because the connection is then already closing.
func (o *Outbox) Undroppable() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.sealed {
		return 0
	}
	return o.undroppableBytes()
}

func (o *Outbox) undroppableBytes() int {
	q, bytes := o.queue, int(o.unpacedBytes())
	if q.lossy == 0 {
		return bytes
	}
	written := q.offset
	for _, f := range q.frames[q.head:] {
		if f.Slow != SlowDisconnect {
			bytes -= f.Len() - written
		}
		written = 0
	}
	return bytes
}
