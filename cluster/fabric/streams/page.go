package streams

import (
	"bytes"
	"encoding/binary"
	"iter"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// NATS lets a replica answer direct gets although it lacks messages, so embedded servers respond to a Query themselves.
//
// The response is a Page in one or more chunks, which are NATS messages without headers. A chunk begins with twice its
// index, plus one if it is the last. The page has Pending and UpTo, and then each message's sequence number,
// timestamp, subject, headers and data. If Query.WantsFirst is set, a zero and First follow. All numbers are unsigned
// varints, and each string follows its length. An empty message means that the replica cannot respond.

// TrustedReadSubject returns the subject on which the trusted replicas of a stream receive a Query.
func TrustedReadSubject(prefix, stream string) string { return "_" + prefix + ".read." + stream }

// A StoredMessage is a message as a replica stores it.
type StoredMessage struct {
	Seq          uint64
	Nanos        int64 // the server's timestamp, in nanoseconds since 1970
	Subject      string
	Header, Data []byte
}

// Size returns the bytes that count toward Query.MaxBytes.
func (m *StoredMessage) Size() int { return len(m.Subject) + len(m.Header) + len(m.Data) }

// A Page is a Response before it is sent.
type Page struct {
	Messages             []StoredMessage
	Pending, UpTo, First uint64
}

// Chunks yields the NATS messages of the page, each of at most maxBytes. A chunk is valid only until the next one.
func (p *Page) Chunks(maxBytes int) iter.Seq[[]byte] {
	const head = binary.MaxVarintLen64 // room for a chunk's first number, which overwrites the bytes that have been sent
	size := 4*head + 1
	for i := range p.Messages {
		size += p.Messages[i].Size() + 3*head
	}
	b := binary.AppendUvarint(binary.AppendUvarint(make([]byte, head, size), p.Pending), p.UpTo)
	for i := range p.Messages {
		m := &p.Messages[i]
		b = binary.AppendUvarint(binary.AppendUvarint(b, m.Seq), uint64(m.Nanos))
		b = append(binary.AppendUvarint(b, uint64(len(m.Subject))), m.Subject...)
		b = append(binary.AppendUvarint(b, uint64(len(m.Header))), m.Header...)
		b = append(binary.AppendUvarint(b, uint64(len(m.Data))), m.Data...)
	}
	if p.First > 0 {
		b = binary.AppendUvarint(append(b, 0), p.First)
	}
	return func(yield func([]byte) bool) {
		for start, mark := head, uint64(0); start < len(b); mark += 2 {
			end := min(start+maxBytes-head, len(b))
			if end == len(b) {
				mark++
			}
			number := binary.AppendUvarint(nil, mark)
			copy(b[start-len(number):], number)
			if !yield(b[start-len(number) : end]) {
				return
			}
			start = end
		}
	}
}

// addChunk is like Add for a chunk of a Page.
func (r *ResponseBuilder) addChunk(chunk []byte) (a Response, whole bool) {
	mark, n := binary.Uvarint(chunk)
	if n <= 0 || mark/2 != r.chunks {
		return Response{Err: status.ErrReadBroken}, true
	}
	if r.chunks++; r.page == nil {
		r.page = chunk[n:]
	} else {
		r.page = append(r.page, chunk[n:]...)
	}
	if mark%2 == 0 {
		return Response{}, false
	}
	return r.decodePage(), true
}

func (r *ResponseBuilder) decodePage() Response {
	d := decoder{rest: r.page}
	a := Response{Pending: d.number(), UpTo: d.number()}
	for previous := uint64(0); len(d.rest) > 0; {
		m := Message{Seq: d.number(), Prev: previous}
		if m.Seq == 0 {
			a.First = d.number()
			continue
		}
		m.Time = time.Unix(0, int64(d.number())).UTC().Format(time.RFC3339Nano)
		m.Subject = string(d.bytes())
		stored := d.bytes()
		m.Data = bytes.Clone(d.bytes()) // a retained message must not keep its whole page in memory
		if r.Headers != nil {
			var header nats.Header
			if len(stored) > 0 {
				header, _ = nats.DecodeHeadersMsg(stored) // a backend may have sent invalid headers
			}
			r.Headers(header, &m)
		}
		a.Messages, previous = append(a.Messages, m), m.Seq
	}
	if d.isBroken {
		return Response{Err: status.ErrReadBroken}
	}
	return a
}

// A decoder reads the fields of a Page. After an error, it has no bytes left.
type decoder struct {
	rest     []byte
	isBroken bool
}

func (d *decoder) number() uint64 {
	value, n := binary.Uvarint(d.rest)
	if n <= 0 {
		*d = decoder{isBroken: true}
		return 0
	}
	d.rest = d.rest[n:]
	return value
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if n > uint64(len(d.rest)) {
		*d = decoder{isBroken: true}
		return nil
	}
	field := d.rest[:n]
	d.rest = d.rest[n:]
	return field
}
