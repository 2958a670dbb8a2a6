package live

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// A mergeRig feeds a merge with messages whose subject is the second in which they were sent.
type mergeRig struct {
	merge
	now time.Time
	got []int
}

func newMergeRig() *mergeRig {
	r := &mergeRig{now: time.Unix(1000, 0)}
	second := func(m *nats.Msg) int {
		n, _ := strconv.Atoi(m.Subject)
		return n
	}
	r.sentAt = func(m *nats.Msg) time.Time { return time.Unix(int64(second(m)), 0) }
	r.deliver = func(m *nats.Msg, _ time.Duration) { r.got = append(r.got, second(m)) }
	return r
}

func (r *mergeRig) add(size int, seconds ...int) {
	for _, second := range seconds {
		r.hold(&nats.Msg{Subject: strconv.Itoa(second), Data: make([]byte, size)}, 0, r.now)
	}
}

func TestMergeIsPaced(t *testing.T) {
	r := newMergeRig()
	r.add(1<<20, 2, 4, 1, 3)
	began := r.now
	for !r.release(r.now) {
		r.now = r.now.Add(catchUpPoll)
	}
	const want = 3*time.Second/16 - maxMergeBurst // the last message need not wait for its own credit
	if took := r.now.Sub(began); !slices.Equal(r.got, []int{1, 2, 3, 4}) || took < want || took > 2*want {
		t.Errorf("got %v in %v, want them sorted in about %v", r.got, took, want)
	}
}

func TestMergeIsBounded(t *testing.T) {
	r := newMergeRig()
	var want []int
	for second := 1; second <= 100; second++ {
		want = append(want, second)
		r.add(1<<20, second)
		if r.bytes > maxMergeBytes+1<<20 {
			t.Fatalf("the merge holds %d bytes", r.bytes)
		}
	}
	r.flush(r.now)
	if !slices.Equal(r.got, want) || r.bytes != 0 {
		t.Errorf("got %v, and %d bytes are left", r.got, r.bytes)
	}
}
