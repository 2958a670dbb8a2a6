package outbox

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"

	"hawser/proto/support/channelrule"
)

// SlowPolicy specifies what happens to a frame when an outbox overflows. The values are part of the
// handover format.
type SlowPolicy uint8

// Policies for slow clients.
const (
	SlowDisconnect SlowPolicy = iota // drop nothing; the connection is closed
	SlowDropOldest                   // drop the oldest queued publications
	SlowConflate                     // keep only the newest queued publication of each channel
)

// SlowPolicyOf returns the policy for the publications of a rule's channels.
func SlowPolicyOf(r *channelrule.Rule) SlowPolicy {
	switch r.Slow {
	case channelrule.DropOldest:
		return SlowDropOldest
	case channelrule.Conflate:
		return SlowConflate
	}
	return SlowDisconnect
}

// Frame is a complete, encoded WebSocket frame. It is immutable and shared by all its
// recipients. For a dialect, it can also hold several frames or none. An empty Frame is never queued.
type Frame struct {
	bytes []byte
	// Slow is the policy that applies to this frame when an outbox overflows. Topic
	// identifies the frame's channel for SlowConflate. Both must be set before the frame is
	// shared.
	Topic any
	Slow  SlowPolicy
	// Paced marks a frame for PutPaced. It must be set before the frame is shared.
	Paced bool
}

// NewFrame returns a frame that takes ownership of the encoded bytes.
func NewFrame(encoded []byte) *Frame { return &Frame{bytes: encoded} }

// Bytes returns the encoded frame. The caller must not modify it.
func (f *Frame) Bytes() []byte { return f.bytes }

// Len returns the size of the encoded frame in bytes.
func (f *Frame) Len() int { return len(f.bytes) }

// Errors returned by Put and its variants.
var (
	ErrOverflow = errors.New("outbox: size limit exceeded")
	ErrSealed   = errors.New("outbox: close frame already queued")
)

// errDropped is returned by PutDropping if the frame being added was itself dropped under
// its channel's slow-client policy.
var errDropped = errors.New("outbox: publication dropped for a slow client")

// frameQueue holds the frames of a non-empty Outbox. The offset field counts how many bytes
// of the first frame have already been written. Queues are pooled, and an idle Outbox does
// not hold a queue.
type frameQueue struct {
	frames  []*Frame
	head    int // index of the first frame that is not fully written
	offset  int
	writing int  // number of frames that DrainUnlocked is currently writing
	lossy   int  // number of queued frames that may be dropped if the client is slow
	full    bool // a write was incomplete because the socket was full

	meter      *atomic.Int64 // node-wide count of bytes queued for full sockets, or nil
	metered    int32         // number of bytes that this queue has added to q.meter
	extraBytes int32         // unwritten bytes queued by PutExtra, which do not count against the outbox size limit

	pacedBytes int32  // total size of the paced frames that are not fully written
	wake       func() // called when pacedBytes drops to 0; may be nil

	watchers []watcher // see AfterWritten; oldest first
}

var queuePool = sync.Pool{New: func() any { return new(frameQueue) }}

// maxPooledFrames is the maximum capacity of a queue that may be returned to the pool.
const maxPooledFrames = 256

// Outbox is a bounded queue of outgoing frames for one socket. It takes 24 bytes when idle,
// and the zero value is ready to use. Any goroutine may call Put. The caller whose frame
// makes the outbox non-empty must flush the socket.
type Outbox struct {
	mu        sync.Mutex
	sealed    bool        // guarded by mu; a close frame is queued and nothing may follow it
	abandoned bool        // guarded by mu; the socket is closed
	held      bool        // guarded by mu; see Hold
	bytes     int32       // guarded by mu; total size of the data that is queued but not yet written
	queue     *frameQueue // guarded by mu; nil when empty
}

// Put queues f. The first result is true if the outbox was empty, in which case the caller
// must flush the socket. If f would cause the outbox to exceed limitBytes, Put returns
// ErrOverflow without queuing f. The caller must then handle the slow client. An empty
// outbox accepts a frame of any size.
func (o *Outbox) Put(f *Frame, limitBytes int) (first bool, err error) {
	return o.TryPut(f, Bounds{Bytes: limitBytes})
}

// Bounds holds the size limit of an outbox, along with a counter that all outboxes share.
type Bounds struct {
	Bytes int           // size limit for one outbox
	Meter *atomic.Int64 // total bytes queued in all outboxes because their sockets are full; may be nil
}

// TryPut is like Put, but also updates b.Meter with the number of bytes that are queued
// because the socket is full.
func (o *Outbox) TryPut(f *Frame, b Bounds) (first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.sealed:
		return false, ErrSealed
	case !o.hasRoomFor(f, b.Bytes):
		return false, ErrOverflow
	}
	return o.put(f, b.Meter), nil
}

func (o *Outbox) hasRoomFor(f *Frame, limitBytes int) bool {
	return o.queue == nil || f.Len() == 0 || o.unpacedBytes() == 0 || o.excessBytes(f, limitBytes) <= 0
}

// excessBytes returns the number of bytes by which the outbox would exceed limitBytes after
// queuing f. The queue must not be empty.
func (o *Outbox) excessBytes(f *Frame, limitBytes int) int {
	return int(o.unpacedBytes()) + f.Len() - limitBytes - int(o.queue.extraBytes)
}

// PutExtra queues either all of the frames or none of them. Frames queued by PutExtra share
// an allowance of "extra" bytes, which does not count against the outbox limit. Frames that
// do not fit in the allowance must fit within the normal limit. Otherwise PutExtra returns
// ErrOverflow.
func (o *Outbox) PutExtra(frames []*Frame, b Bounds, extra int) (first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sealed {
		return false, ErrSealed
	}
	extraBytes, fits := o.extraAfter(TotalLen(frames), b, extra)
	if !fits {
		return false, ErrOverflow
	}
	for _, f := range frames {
		first = o.put(f, b.Meter) || first
	}
	if o.queue != nil {
		o.queue.extraBytes = int32(extraBytes)
	}
	return first, nil
}

// FitsExtra reports whether PutExtra would currently accept frames of the given total size.
func (o *Outbox) FitsExtra(bytes int, b Bounds, extra int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, fits := o.extraAfter(bytes, b, extra)
	return fits
}

// extraAfter returns how much of the extra allowance is in use after PutExtra has queued the
// given number of bytes, and whether those bytes fit.
func (o *Outbox) extraAfter(bytes int, b Bounds, extra int) (extraBytes int, fits bool) {
	queued := 0
	if o.queue != nil {
		extraBytes, queued = int(o.queue.extraBytes), int(o.unpacedBytes())
	}
	if extraBytes+bytes <= extra {
		return extraBytes + bytes, true
	}
	return extraBytes, queued+bytes-extraBytes <= b.Bytes
}

// TotalLen returns the total size of the frames in bytes.
func TotalLen(frames []*Frame) (bytes int) {
	for _, f := range frames {
		bytes += f.Len()
	}
	return bytes
}

func (o *Outbox) put(f *Frame, meter *atomic.Int64) (first bool) {
	if f.Len() == 0 {
		return false
	}
	if o.queue == nil {
		o.queue = queuePool.Get().(*frameQueue)
		o.queue.meter = meter
		first = true
	}
	q := o.queue
	q.append(f)
	o.bytes += int32(f.Len())
	if f.Slow != SlowDisconnect {
		q.lossy++
	}
	if f.Paced {
		q.pacedBytes += int32(f.Len())
	} else if q.full || q.metered > 0 || q.writing > 0 {
		q.reportStuck(q.metered + int32(f.Len()))
	}
	return first
}

// append adds f to the queue. It compacts the slice before growing it, so that a queue that
// never drains completely does not grow without bound.
func (q *frameQueue) append(f *Frame) {
	if len(q.frames) == cap(q.frames) && q.head > len(q.frames)/2 {
		n := copy(q.frames, q.frames[q.head:])
		clear(q.frames[n:])
		q.frames, q.head = q.frames[:n], 0
	}
	q.frames = append(q.frames, f)
}

// Seal queues the connection's final frames, ignoring the size limit, and makes the outbox
// reject all later frames. If discard is true, Seal first drops the queued frames, except
// those that are being written. Dropping them is necessary because a slow client would
// otherwise never receive the close frame. Seal returns the number of dropped frames.
// Subsequent calls have no effect.
func (o *Outbox) Seal(discard bool, last ...*Frame) (dropped int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sealed {
		return 0
	}
	o.sealed = true
	if (discard || o.held) && o.queue != nil {
		dropped = o.discard()
	}
	o.held = false
	for _, f := range last {
		o.put(f, nil)
	}
	return dropped
}

func (o *Outbox) discard() (dropped int) {
	q := o.queue
	keep := q.firstUnstarted()
	for i := keep; i < len(q.frames); i++ {
		o.subtractFrame(q.frames[i])
		q.frames[i] = nil
		dropped++
	}
	q.frames = q.frames[:keep]
	q.notifyWatchers(math.MaxInt)
	o.finishRemoval()
	return dropped
}

// firstUnstarted returns the index of the first frame that has not started to be written.
// Earlier frames cannot be dropped.
func (q *frameQueue) firstUnstarted() int {
	if q.offset > 0 && q.writing == 0 {
		return q.head + 1
	}
	return q.head + q.writing
}

// subtractFrame updates the outbox's counters after f has been dropped.
func (o *Outbox) subtractFrame(f *Frame) {
	o.bytes -= int32(f.Len())
	if f.Paced {
		o.queue.pacedBytes -= int32(f.Len())
	}
	if f.Slow != SlowDisconnect {
		o.queue.lossy--
	}
}

// finishRemoval must be called after frames are dropped. It releases the queue if the queue
// is empty, and otherwise updates the node-wide count of bytes queued for full sockets.
func (o *Outbox) finishRemoval() {
	q := o.queue
	if q.head == len(q.frames) {
		o.releaseQueue()
		return
	}
	q.reportStuck(min(q.metered, o.unpacedBytes()))
}

// Queued returns the number of bytes waiting to be written.
func (o *Outbox) Queued() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return int(o.bytes)
}

// Sealed reports whether a close frame has been queued or the outbox has been abandoned.
func (o *Outbox) Sealed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sealed
}

// MaxBatch is the maximum number of frames in one write. IOV_MAX would allow 1024, but
// beyond 64 frames the cost of a write is dominated by copying (see BenchmarkOutbox).
const MaxBatch = 64

type batch struct{ bufs [MaxBatch][]byte }

var batchPool = sync.Pool{New: func() any { return new(batch) }}

// Writer writes batches of frames to a socket. WriteBatch returns the number of bytes
// written, which is less than the size of the batch if the socket is full. WriteBatch must
// not block when called by Drain, which holds the outbox's lock.
type Writer interface {
	WriteBatch(bufs [][]byte) (n int, err error)
}

// Drain writes frames to w until the outbox is empty or a write is incomplete. After an
// incomplete write, Drain returns blocked == true, and the caller must call it again when
// the socket becomes writable. Any goroutine may call Drain. It holds the lock while
// writing, so frames are never interleaved.
func (o *Outbox) Drain(w Writer) (blocked bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.held {
		return false, nil
	}
	b := batchPool.Get().(*batch)
	defer batchPool.Put(b)
	for o.queue != nil {
		bufs, offered := o.peek(b.bufs[:0])
		n, err := w.WriteBatch(bufs)
		clear(bufs)
		if err != nil {
			return false, err
		}
		o.advance(n)
		if n < offered {
			o.queue.full = true
			o.queue.reportStuck(o.unpacedBytes())
			return true, nil
		}
	}
	return false, nil
}

// DrainUnlocked is like Drain, but for a writer that may block, such as a TLS connection.
// It calls w without holding the lock, and w must either write the whole batch or return an
// error. Calls to DrainUnlocked must not overlap.
func (o *Outbox) DrainUnlocked(w Writer) error {
	b := batchPool.Get().(*batch)
	defer batchPool.Put(b)
	for {
		bufs := o.beginWrite(b.bufs[:0])
		if len(bufs) == 0 {
			return nil
		}
		n, err := w.WriteBatch(bufs)
		clear(bufs)
		o.endWrite(n, err)
		if err != nil {
			return err
		}
	}
}

// beginWrite returns the next batch of frames and marks those frames as being written, so
// that they are not dropped.
func (o *Outbox) beginWrite(bufs [][]byte) [][]byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil || o.held {
		return nil
	}
	bufs, _ = o.peek(bufs)
	o.queue.writing = len(bufs)
	return bufs
}

func (o *Outbox) endWrite(n int, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue == nil { // Abandon was called during the write
		return
	}
	o.queue.writing = 0
	if err != nil {
		return
	}
	if o.advance(n); o.queue != nil {
		o.queue.reportStuck(min(o.queue.metered, o.unpacedBytes()))
	}
}

func (o *Outbox) peek(bufs [][]byte) (_ [][]byte, offered int) {
	q := o.queue
	skip := q.offset
	for _, f := range q.frames[q.head:] {
		if len(bufs) == MaxBatch {
			break
		}
		bufs = append(bufs, f.bytes[skip:])
		offered += f.Len() - skip
		skip = 0
	}
	return bufs, offered
}

func (o *Outbox) advance(n int) {
	q := o.queue
	o.bytes -= int32(n)
	q.notifyWatchers(n)
	for n > 0 {
		left := q.frames[q.head].Len() - q.offset
		if n < left {
			q.offset += n
			break
		}
		n -= left
		if q.frames[q.head].Slow != SlowDisconnect {
			q.lossy--
		}
		if q.frames[q.head].Paced {
			q.finishPaced(q.frames[q.head])
		}
		q.frames[q.head] = nil
		q.head++
		q.offset = 0
	}
	q.extraBytes = min(q.extraBytes, o.unpacedBytes())
	if q.head == len(q.frames) {
		o.releaseQueue()
	}
}

// Abandon discards all frames and makes the outbox reject further frames. It returns the
// number of unsent frames. It is called when the socket has closed.
func (o *Outbox) Abandon() (dropped int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sealed, o.abandoned = true, true
	if o.queue == nil {
		return 0
	}
	dropped = len(o.queue.frames) - o.queue.head
	clear(o.queue.frames)
	o.bytes = 0
	o.releaseQueue()
	return dropped
}

// WhileOpen calls f unless the outbox has been abandoned. Abandon blocks until f returns,
// so the socket's file descriptor cannot be reused while f runs. f must not block.
func (o *Outbox) WhileOpen(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.abandoned {
		f()
	}
}

// reportStuck updates the node-wide counter with the number of bytes that are in this queue
// because the socket is full. The number is zero until a write stalls, so clients that read
// fast enough do not cause any atomic operations.
func (q *frameQueue) reportStuck(bytes int32) {
	if q.meter != nil && bytes != q.metered {
		q.meter.Add(int64(bytes - q.metered))
		q.metered = bytes
	}
}

// releaseQueue returns the empty queue to the pool.
func (o *Outbox) releaseQueue() {
	q := o.queue
	q.reportStuck(0)
	q.notifyWatchers(math.MaxInt)
	o.queue = nil
	if cap(q.frames) <= maxPooledFrames {
		*q = frameQueue{frames: q.frames[:0]}
		queuePool.Put(q)
	}
}
