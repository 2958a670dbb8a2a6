package ends

import (
	"encoding/binary"
	"slices"
	"time"
)

// A request begins with its kind. Fixed-size numbers are big-endian. An empty response means that the
// request cannot be answered.
const (
	// A lookup continues with the keys. Its response has Found.First, Found.UpTo and an End for each key.
	kindLookup = 'L'
	// A request for changes continues with a sequence number. Its response has Changes.UpTo, Changes.Before and
	// Changes.Reached. Each change follows as its key, its stamp, and a varint for the distance from its predecessor.
	kindChanges = 'C'
)

// Sizes in requests and responses.
const (
	keyBytes, endBytes = 16, 16
	foundHeadBytes     = 16
	changesHeadBytes   = 8 + 2*endBytes
	maxChangeBytes     = 8 + binary.MaxVarintLen64
)

var order = binary.BigEndian

// Found is the response to a lookup.
type Found struct {
	// First is the sequence number from which no channel has lost its last message. It is at most the replica's first one.
	First uint64
	UpTo  uint64 // the replica's last sequence number
	Ends  []End  // in the order of the request
}

// Changes is a page of the channels that have had a message after some sequence number.
type Changes struct {
	UpTo   uint64 // the replica's last sequence number
	Before End    // the newest known message up to the requested number
	// Reached is where the next page starts. Its number is UpTo on the last page. Its timestamp is 0 if unknown.
	Reached End
	List    []Change
}

// A Change describes the last message of a channel.
type Change struct {
	Key   uint32 // the lower half of the channel's index.Key
	Stamp uint32 // see Stamp
	Seq   uint64
}

// Stamp shortens a message's timestamp to milliseconds modulo 2³². That is enough to tell two
// messages with the same sequence number apart.
func Stamp(nanos int64) uint32 { return uint32(nanos / int64(time.Millisecond)) }

// LookupRequest returns the request for the ends of the channels that are stored under the subjects.
func LookupRequest(subjects []string) []byte {
	request := append(make([]byte, 0, 1+keyBytes*len(subjects)), kindLookup)
	for _, subject := range subjects {
		key := KeyOf(subject)
		request = append(order.AppendUint32(request, key.short), key.rest[:]...)
	}
	return request
}

// ChangesRequest returns the request for the channels that have had a message after seq.
func ChangesRequest(seq uint64) []byte { return order.AppendUint64([]byte{kindChanges}, seq) }

// Respond returns the response to a request. A page of changes has at most maxBytes. The table must be current.
func (t *Table) Respond(request []byte, maxBytes int) []byte {
	switch {
	case len(request)%keyBytes == 1 && request[0] == kindLookup:
		return t.lookUp(request[1:])
	case len(request) == 9 && request[0] == kindChanges:
		return t.listChanges(order.Uint64(request[1:]), maxBytes)
	}
	return nil
}

func (t *Table) lookUp(keys []byte) []byte {
	response := make([]byte, 0, foundHeadBytes+len(keys))
	response = order.AppendUint64(order.AppendUint64(response, t.floor+1), t.through)
	for key := range slices.Chunk(keys, keyBytes) {
		response = appendEnd(response, t.find(Key{order.Uint32(key), [12]byte(key[4:])}))
	}
	return response
}

// listChanges returns nil if the list would omit a channel whose messages after seq have all been removed.
func (t *Table) listChanges(seq uint64, maxBytes int) []byte {
	if seq < t.floor {
		return nil
	}
	before, after := t.splitAfter(seq)
	reached := End{Seq: t.through}
	if t.newest.Seq == t.through {
		reached = t.newest
	}
	var list []byte
	for _, e := range after {
		if e.key == (Key{}) {
			continue
		}
		list = order.AppendUint32(order.AppendUint32(list, e.key.short), Stamp(e.Nanos))
		list, seq = binary.AppendUvarint(list, e.Seq-seq), e.Seq
		if changesHeadBytes+len(list)+maxChangeBytes > maxBytes {
			reached = e.End
			break
		}
	}
	return append(appendEnd(appendEnd(order.AppendUint64(nil, t.through), before), reached), list...)
}

// ParseFound decodes the response to a lookup of n channels.
func ParseFound(response []byte, n int) (f Found, ok bool) {
	if len(response) != foundHeadBytes+n*endBytes {
		return Found{}, false
	}
	f = Found{order.Uint64(response), order.Uint64(response[8:]), make([]End, 0, n)}
	for end := range slices.Chunk(response[foundHeadBytes:], endBytes) {
		f.Ends = append(f.Ends, parseEnd(end))
	}
	return f, true
}

// ParseChanges decodes the response to ChangesRequest(seq).
func ParseChanges(response []byte, seq uint64) (c Changes, ok bool) {
	if len(response) < changesHeadBytes {
		return Changes{}, false
	}
	c = Changes{UpTo: order.Uint64(response), Before: parseEnd(response[8:]), Reached: parseEnd(response[8+endBytes:])}
	for list := response[changesHeadBytes:]; len(list) > 0; {
		distance, n := binary.Uvarint(list[min(8, len(list)):])
		if n <= 0 {
			return Changes{}, false
		}
		seq += distance
		c.List, list = append(c.List, Change{order.Uint32(list), order.Uint32(list[4:]), seq}), list[8+n:]
	}
	return c, true
}

func appendEnd(b []byte, e End) []byte {
	return order.AppendUint64(order.AppendUint64(b, e.Seq), uint64(e.Nanos))
}

func parseEnd(b []byte) End { return End{order.Uint64(b), int64(order.Uint64(b[8:]))} }
