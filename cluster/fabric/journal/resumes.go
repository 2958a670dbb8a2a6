package journal

import (
	"hash/maphash"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// A disconnect and a resume wait at least pairPatience for each other, unless more than maxUnpaired newer
// ones are waiting. A disconnect that is forgotten is missing from Figures.Reconnects.
const (
	pairPatience = 10 * time.Minute
	maxUnpaired  = 1 << 17
)

// resumePairs pairs each disconnect with the connection that resumed its session. Either may come first in
// the journal. The zero value is ready to use. Times are Unix milliseconds.
type resumePairs struct {
	disconnects recent[int64]
	resumes     recent[resume]
	paired      recent[int64] // resume.arrived of the pairs that are complete
	aged        int64         // when advance last aged the entries
}

type resume struct {
	arrived  int64 // when the client reached the node
	accepted int64 // when the node answered it
}

var pairSeed = maphash.MakeSeed()

// pairKey identifies the connection with the given generation in the session of r.
func pairKey(r *clusterv1.JournalRecord, generation uint64) uint64 {
	return maphash.Comparable(pairSeed, [2]string{r.GetTenant(), r.GetSession()}) + generation
}

// advance forgets old entries. The argument is the time of the newest batch.
func (p *resumePairs) advance(now int64) {
	if now-p.aged >= pairPatience.Milliseconds() {
		p.aged = now
		p.disconnects.age()
		p.resumes.age()
		p.paired.age()
	}
}

// addResume returns the time of the disconnect that preceded the open record r, if it is known already.
func (p *resumePairs) addResume(r *clusterv1.JournalRecord, back resume) (ended int64, ok bool) {
	key := pairKey(r, r.GetGeneration())
	if ended, ok = p.disconnects.take(key); ok {
		p.paired.put(key, back.arrived)
	} else {
		p.resumes.put(key, back)
	}
	return ended, ok
}

// addDisconnect returns the resume that followed the close record r, if it is known already.
func (p *resumePairs) addDisconnect(r *clusterv1.JournalRecord, ended int64) (back resume, ok bool) {
	key := pairKey(r, r.GetGeneration()+1)
	if back, ok = p.resumes.take(key); ok {
		p.paired.put(key, back.arrived)
	} else {
		p.disconnects.put(key, ended)
	}
	return back, ok
}

// findResume is like addDisconnect, but changes nothing.
func (p *resumePairs) findResume(r *clusterv1.JournalRecord) (resume, bool) {
	return p.resumes.get(pairKey(r, r.GetGeneration()+1))
}

// findPaired returns when the session resumed after the connection of r had been counted as a disconnect, if it did.
func (p *resumePairs) findPaired(r *clusterv1.JournalRecord) (arrived int64, ok bool) {
	return p.paired.get(pairKey(r, r.GetGeneration()+1))
}

// recent is a map of limited size, which forgets its older half at once.
type recent[V any] struct{ newer, older map[uint64]V }

func (u *recent[V]) age() { u.newer, u.older = nil, u.newer }

func (u *recent[V]) put(key uint64, v V) {
	if len(u.newer) == maxUnpaired {
		u.age()
	}
	if u.newer == nil {
		u.newer = make(map[uint64]V)
	}
	u.newer[key] = v
}

func (u *recent[V]) get(key uint64) (v V, ok bool) {
	if v, ok = u.newer[key]; !ok {
		v, ok = u.older[key]
	}
	return v, ok
}

func (u *recent[V]) take(key uint64) (v V, ok bool) {
	v, ok = u.get(key)
	delete(u.newer, key)
	delete(u.older, key)
	return v, ok
}
