package outbox

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"hawser/tests/testkit"
)

// TestPoliciesAgainstModel applies the same random operations to an Outbox and to a plain
// list, and compares the results. It uses a meter and frames with every slow-client policy.
func TestPoliciesAgainstModel(t *testing.T) {
	r := testkit.Random(t)
	topics := []any{1, 2, 3}
	for round := range 300 {
		m := policyModel{t: t, r: r, topics: topics, limit: 100 + r.IntN(2000)}
		for op := range 300 {
			m.step()
			if t.Failed() {
				t.Fatalf("round %d, operation %d", round, op)
			}
		}
		m.real.Abandon()
		if left := m.meter.Load(); left != 0 {
			t.Fatalf("round %d: the meter shows %d bytes after the end", round, left)
		}
	}
}

type policyModel struct {
	t      *testing.T
	r      *rand.Rand
	topics []any
	limit  int
	meter  atomic.Int64
	number int

	real   Outbox
	plain  []*Frame // oldest first
	offset int      // bytes of plain[0] already written
	flight int      // number of frames that a blocking writer is writing
	stuck  bool     // the last write was incomplete
}

func (m *policyModel) bounds() Bounds { return Bounds{Bytes: m.limit, Meter: &m.meter} }

func (m *policyModel) step() {
	switch k := m.r.IntN(100); {
	case k < 75:
		m.put()
	case k < 90:
		m.drain()
	case k < 96:
		m.drainUnlocked()
	default:
		m.dropLossy()
	}
	if got, want := m.real.Queued(), m.queued(); got != want {
		m.t.Errorf("queued: got %d bytes, want %d", got, want)
	}
	if q := m.real.queue; q != nil {
		m.checkQueue(q)
	} else {
		m.stuck = false // the next Put requires a flush, which determines whether the socket is full
	}
}

// checkQueue compares the queue's frames and counters with the model.
func (m *policyModel) checkQueue(q *frameQueue) {
	lossy := 0
	for _, f := range m.plain {
		if f.Slow != SlowDisconnect {
			lossy++
		}
	}
	if !slices.Equal(q.frames[q.head:], m.plain) || q.lossy != lossy || q.offset != m.offset {
		m.t.Errorf("got %d frames, %d lossy, offset %d; want %d, %d, %d",
			len(q.frames)-q.head, q.lossy, q.offset, len(m.plain), lossy, m.offset)
	}
	if int64(q.metered) != m.meter.Load() || q.metered > m.real.bytes {
		m.t.Errorf("metered %d of %d bytes, the meter shows %d", q.metered, m.real.bytes, m.meter.Load())
	}
	if m.stuck && q.metered != m.real.bytes {
		m.t.Errorf("metered %d behind a full socket, want %d", q.metered, m.real.bytes)
	}
}

func (m *policyModel) queued() (bytes int) {
	for _, f := range m.plain {
		bytes += f.Len()
	}
	return bytes - m.offset
}

func (m *policyModel) fits(f *Frame) bool {
	return m.queued() == 0 || m.queued()+f.Len() <= m.limit
}

// begun returns the number of frames that cannot be dropped because a write has started on
// them.
func (m *policyModel) begun() int {
	if m.offset > 0 {
		return max(m.flight, 1)
	}
	return m.flight
}

func (m *policyModel) put() {
	m.number++
	f := NewFrame(bytes.Repeat([]byte{byte(m.number)}, 1+m.r.IntN(150)))
	if m.r.IntN(50) == 0 {
		f = NewFrame(make([]byte, m.limit+1))
	}
	if k := m.r.IntN(8); k < 7 { // otherwise the frame is a reply
		f.Slow, f.Topic = SlowPolicy(k%3), m.topics[m.r.IntN(len(m.topics))]
	}
	_, err := m.real.TryPut(f, m.bounds())
	var lost Losses
	if fits := m.fits(f); (err == nil) != fits {
		m.t.Errorf("offer of %d bytes: got %v, want it to fit: %v", f.Len(), err, fits)
	}
	if err == ErrOverflow {
		_, lost, err = m.real.PutDropping(f, m.bounds())
	}
	if wantLost, want := m.putDropping(f); lost != wantLost || err != want {
		m.t.Errorf("press of %d bytes: got %+v, %v; want %+v, %v", f.Len(), lost, err, wantLost, want)
	}
}

// putDropping is the model's version of TryPut followed by PutDropping.
func (m *policyModel) putDropping(f *Frame) (lost Losses, err error) {
	if !m.fits(f) {
		lost.Conflated = m.conflate(f)
	}
	if before := slices.Clone(m.plain); !m.fits(f) {
		for !m.fits(f) && m.dropOne() {
			lost.Oldest++
		}
		if !m.fits(f) { // dropping did not free enough space, so undo it
			m.plain, lost.Oldest = before, 0
		}
	}
	switch {
	case m.fits(f):
		m.plain = append(m.plain, f)
		return lost, nil
	case f.Slow == SlowDropOldest:
		lost.Oldest++
		return lost, errDropped
	}
	return lost, ErrOverflow
}

func (m *policyModel) conflate(next *Frame) (dropped int) {
	for i := m.begun(); i < len(m.plain); {
		f := m.plain[i]
		same := func(g *Frame) bool { return g.Slow == SlowConflate && g.Topic == f.Topic }
		superseded := slices.ContainsFunc(m.plain[i+1:], same) || next != nil && same(next)
		if f.Slow != SlowConflate || !superseded {
			i++
			continue
		}
		m.plain = slices.Delete(m.plain, i, i+1)
		dropped++
	}
	return dropped
}

func (m *policyModel) dropOne() bool {
	for i := m.begun(); i < len(m.plain); i++ {
		if m.plain[i].Slow == SlowDropOldest {
			m.plain = slices.Delete(m.plain, i, i+1)
			return true
		}
	}
	return false
}

func (m *policyModel) dropLossy() {
	before := m.queued()
	want := Losses{Conflated: m.conflate(nil)}
	for m.dropOne() {
		want.Oldest++
	}
	lost, freed, left := m.real.DropLossy()
	if lost != want || freed != before-m.queued() || left != m.queued() {
		m.t.Errorf("yield: got %+v, %d freed, %d left; want %+v, %d, %d", lost, freed, left, want, before-m.queued(), m.queued())
	}
}

func (m *policyModel) wrote(n int) {
	for m.offset += n; len(m.plain) > 0 && m.offset >= m.plain[0].Len(); m.plain = m.plain[1:] {
		m.offset -= m.plain[0].Len()
	}
	m.plain = slices.Clone(m.plain)
}

func (m *policyModel) drain() {
	w := &partialWriter{room: m.r.IntN(1500)}
	blocked, err := m.real.Drain(w)
	m.wrote(len(w.got))
	m.stuck = blocked
	if err != nil || blocked != (len(m.plain) > 0) {
		m.t.Errorf("drain: got blocked %v, %v with %d frames left", blocked, err, len(m.plain))
	}
}

// drainUnlocked adds frames while the first batch is being written. The frames in that
// batch must not be dropped.
func (m *policyModel) drainUnlocked() {
	m.stuck = false
	w := &partialWriter{room: 1 << 30}
	first := true
	w.before = func(bufs [][]byte) {
		m.flight = len(bufs)
		for range m.r.IntN(20) {
			if first {
				m.put()
			}
		}
		first = false
		bytes := 0
		for _, b := range bufs {
			bytes += len(b)
		}
		m.wrote(bytes)
		m.flight = 0
	}
	if err := m.real.DrainUnlocked(w); err != nil || len(m.plain) > 0 {
		m.t.Errorf("drain unlocked: got %v with %d frames left", err, len(m.plain))
	}
}
