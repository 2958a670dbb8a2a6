package report

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"

	"hawser/sim/event"
)

// digest hashes every field of every event, in order.
type digest struct {
	sum hash.Hash
	buf []byte // scratch buffer
}

func newDigest() digest { return digest{sum: sha256.New()} }

func (d *digest) add(e *event.Event) {
	b := d.buf[:0]
	for _, n := range [...]uint64{uint64(e.At), e.Step, uint64(e.Kind), e.Seq, uint64(e.Code), uint64(e.N), uint64(e.Size)} {
		b = binary.AppendUvarint(b, n)
	}
	for _, s := range [...]string{e.Node, e.Client, e.Session, e.Channel, e.ID, e.Epoch, e.Fault, e.Cause, e.Text} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	if e.OK {
		b = append(b, 1)
	}
	d.buf = b
	d.sum.Write(b)
}

// String returns the first 128 bits of the hash in hexadecimal, which is enough to
// distinguish runs.
func (d *digest) String() string { return hex.EncodeToString(d.sum.Sum(nil)[:16]) }
