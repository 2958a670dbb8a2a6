package ends

import "encoding/binary"

// earlier lists the sequence numbers of a channel's messages before its last one, in about four bytes each. It may begin
// with messages that the store has removed.
type earlier struct {
	oldest uint64
	count  int    // at least 1
	gaps   []byte // count varints; each is the distance from a message to the next one
}

// with returns the list after the channel's last message has changed, or nil if the list is then empty. It keeps at most
// limit numbers, and none below first.
func (e *earlier) with(previous, last, first uint64, limit int) *earlier {
	if e == nil {
		e = &earlier{oldest: previous}
	}
	e.count, e.gaps = e.count+1, binary.AppendUvarint(e.gaps, last-previous)
	for e.count > limit || e.count > 0 && e.oldest < first {
		e.dropOldest()
	}
	if e.count == 0 {
		return nil
	}
	return e
}

func (e *earlier) dropOldest() {
	gap, size := binary.Uvarint(e.gaps)
	e.oldest, e.count, e.gaps = e.oldest+gap, e.count-1, e.gaps[size:]
}

// Locate takes the number of messages that the store had for a subject when its last sequence number was at. It returns
// the first limit of their numbers that are not below from, and counts the later ones. ok is false if the channel has
// changed since. The table must have become current after that count.
func (t *Table) Locate(subject string, count, at, from uint64, limit int) (seqs []uint64, later uint64, ok bool) {
	i, isKnown := t.places[KeyOf(subject)]
	if !isKnown || t.through < at || t.entries[i].Seq > at || count == 0 {
		return nil, 0, !isKnown && count == 0
	}
	rest := earlier{oldest: t.entries[i].Seq}
	if e := t.entries[i].earlier; e != nil {
		rest = *e
	}
	for uint64(rest.count) >= count {
		rest.dropOldest()
	}
	if uint64(rest.count) != count-1 || rest.oldest < t.first {
		return nil, 0, false
	}
	for ; rest.count >= 0 && len(seqs) < limit; rest.dropOldest() {
		if rest.oldest >= from {
			seqs = append(seqs, rest.oldest)
		}
	}
	return seqs, uint64(rest.count + 1), true
}
