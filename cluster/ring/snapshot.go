package ring

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// magic starts every snapshot. A snapshot has the following layout:
//
//	"HAWSRING" (8 bytes)
//	records: kind (1 byte), length (uvarint), message
//	an end record with length 0
//	XXH64 of all preceding bytes (8 bytes, big-endian)
//
// The layout can be read and written as a stream, and it lets a reader distinguish a
// damaged file from a file in a newer format.
const magic = "HAWSRING"

// SnapshotFormat is the version of the snapshot layout. ReadSnapshot rejects higher
// versions.
const SnapshotFormat = 1

// maxRecordBytes limits the size of a snapshot record. The largest valid record is a
// kindBase record that contains a rebalance with MaxTransfers transfers.
const maxRecordBytes = 16 << 20

// kind identifies the message type of a record. The values are stored on disk and must
// never change.
type kind byte

const (
	kindEnd      kind = 0
	kindHeader   kind = 1 // a SnapshotHeader message; always the first record
	kindBase     kind = 2 // a State message, without the lists that are stored as separate records; always the second record
	kindNode     kind = 3 // a Node message
	kindPin      kind = 4 // a Pin message
	kindToken    kind = 5 // a JoinToken message
	kindAnswer   kind = 6 // an Answered message (a cached command result)
	kindTenant   kind = 7 // a TenantRecord message; only with command set 3 or higher
	kindSettings kind = 8 // a TenantRecord message of the stored settings; only with command set 4 or higher
)

// ErrCorrupt indicates a damaged file. ReadSnapshot returns it wrapped in a more specific
// error. Another copy of the same snapshot may still be readable.
var ErrCorrupt = errors.New("the snapshot is damaged; restore another copy, or use a snapshot from another voter")

// WriteSnapshot writes s to w. The encoding is deterministic, so the same state produces
// the same bytes on every machine. WriteSnapshot buffers its output and does not close w.
func WriteSnapshot(w io.Writer, s *clusterv1.State) error {
	err := writeWithChecksum(w, func(out *recordWriter) {
		out.writeRecord(kindHeader, &clusterv1.SnapshotHeader{Format: SnapshotFormat, CommandSet: s.GetCommandSet()})
		base := shallowCopy(s)
		base.Nodes, base.Pins, base.JoinTokens, base.Answered, base.Tenants, base.Settings = nil, nil, nil, nil, nil, nil
		out.writeRecord(kindBase, base)
		writeRecords(out, kindNode, s.GetNodes())
		writeRecords(out, kindPin, s.GetPins())
		writeRecords(out, kindToken, s.GetJoinTokens())
		writeRecords(out, kindAnswer, s.GetAnswered())
		writeRecords(out, kindTenant, s.GetTenants())
		writeRecords(out, kindSettings, s.GetSettings())
	})
	if err != nil {
		return fmt.Errorf("ring: write snapshot: %w", err)
	}
	return nil
}

// writeWithChecksum writes the magic string, the records, the end record and the checksum.
func writeWithChecksum(w io.Writer, records func(*recordWriter)) error {
	sum := xxhash.New()
	buffered := bufio.NewWriter(w)
	out := &recordWriter{sink: io.MultiWriter(buffered, sum)}
	out.writeBytes([]byte(magic))
	records(out)
	out.writeBytes([]byte{byte(kindEnd), 0})
	out.writeBytes(checksum(sum.Sum64()))
	if out.err != nil {
		return out.err
	}
	return buffered.Flush()
}

func checksum(sum uint64) []byte { return binary.BigEndian.AppendUint64(nil, sum) }

// recordWriter writes snapshot records. It retains the first error, so callers only need to
// check for errors at the end.
type recordWriter struct {
	sink io.Writer // writes to both the output and the checksum
	buf  []byte    // reused between records
	err  error
}

func (r *recordWriter) writeBytes(b []byte) {
	if r.err == nil {
		_, r.err = r.sink.Write(b)
	}
}

func (r *recordWriter) writeRecord(k kind, m proto.Message) {
	if r.err != nil {
		return
	}
	r.buf, r.err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(r.buf[:0], m)
	head := binary.AppendUvarint([]byte{byte(k)}, uint64(len(r.buf)))
	r.writeBytes(head)
	r.writeBytes(r.buf)
}

func writeRecords[M proto.Message](r *recordWriter, k kind, list []M) {
	for _, m := range list {
		r.writeRecord(k, m)
	}
}

// ReadSnapshot reads a snapshot, which must extend to the end of r. It verifies the
// checksum, checks that this version supports the format, and validates the state with
// Check.
func ReadSnapshot(r io.Reader) (*clusterv1.State, error) {
	in := &recordReader{r: bufio.NewReader(r), sum: xxhash.New()}
	s, err := in.read()
	if err != nil {
		return nil, fmt.Errorf("ring: read snapshot: %w", err)
	}
	return s, nil
}

// recordReader reads snapshot records and computes their checksum.
type recordReader struct {
	r   *bufio.Reader
	sum hash.Hash64
}

func (in *recordReader) read() (*clusterv1.State, error) {
	head := make([]byte, len(magic))
	if err := in.readFull(head); err != nil {
		return nil, err
	}
	if string(head) != magic {
		return nil, fmt.Errorf("not a snapshot: the file begins with %q instead of %q", head, magic)
	}
	if err := in.readHeader(); err != nil {
		return nil, err
	}
	s, err := in.readState()
	if err != nil {
		return nil, err
	}
	if err := in.verifyTrailer(); err != nil {
		return nil, err
	}
	return s, Check(s)
}

// readHeader reads the first record and checks that this version supports the snapshot's
// format and command set.
func (in *recordReader) readHeader() error {
	k, body, err := in.readRecord()
	if err != nil {
		return err
	}
	h := &clusterv1.SnapshotHeader{}
	if k != kindHeader || proto.Unmarshal(body, h) != nil {
		return fmt.Errorf("missing header: %w", ErrCorrupt)
	}
	if h.GetFormat() > SnapshotFormat || h.GetCommandSet() > CommandSet {
		return fmt.Errorf("the snapshot has format %d and command set %d, but this version supports up to format %d and command set %d; start a newer hawser version", h.GetFormat(), h.GetCommandSet(), SnapshotFormat, CommandSet)
	}
	return nil
}

// readState reads the snapshot's records, from the kindBase record through the end marker.
func (in *recordReader) readState() (*clusterv1.State, error) {
	k, body, err := in.readRecord()
	if err != nil {
		return nil, err
	}
	s := &clusterv1.State{}
	if k != kindBase || proto.Unmarshal(body, s) != nil {
		return nil, fmt.Errorf("missing base record: %w", ErrCorrupt)
	}
	for {
		k, body, err := in.readRecord()
		if err != nil {
			return nil, err
		}
		if k == kindEnd {
			return s, nil
		}
		if err := appendRecord(s, k, body); err != nil {
			return nil, err
		}
	}
}

// appendRecord decodes a record and appends it to the corresponding list in s.
func appendRecord(s *clusterv1.State, k kind, body []byte) error {
	var err error
	switch k {
	case kindNode:
		s.Nodes, err = appendMessage(s.Nodes, &clusterv1.Node{}, body)
	case kindPin:
		s.Pins, err = appendMessage(s.Pins, &clusterv1.Pin{}, body)
	case kindToken:
		s.JoinTokens, err = appendMessage(s.JoinTokens, &clusterv1.JoinToken{}, body)
	case kindAnswer:
		s.Answered, err = appendMessage(s.Answered, &clusterv1.Answered{}, body)
	case kindTenant:
		s.Tenants, err = appendMessage(s.Tenants, &clusterv1.TenantRecord{}, body)
	case kindSettings:
		s.Settings, err = appendMessage(s.Settings, &clusterv1.TenantRecord{}, body)
	default:
		return fmt.Errorf("unknown record kind %d in format %d: %w", k, SnapshotFormat, ErrCorrupt)
	}
	if err != nil {
		return fmt.Errorf("cannot decode record of kind %d: %w: %w", k, err, ErrCorrupt)
	}
	return nil
}

func appendMessage[M proto.Message](list []M, m M, body []byte) ([]M, error) {
	return append(list, m), proto.Unmarshal(body, m)
}

// verifyTrailer verifies the checksum and checks that no data follows it.
func (in *recordReader) verifyTrailer() error {
	want := in.sum.Sum64()
	tail := make([]byte, 8)
	if err := in.readFull(tail); err != nil {
		return err
	}
	if got := binary.BigEndian.Uint64(tail); got != want {
		return fmt.Errorf("checksum mismatch (stored %016x, computed %016x): %w", got, want, ErrCorrupt)
	}
	if _, err := in.r.ReadByte(); err != io.EOF {
		return fmt.Errorf("unexpected data after the checksum: %w", ErrCorrupt)
	}
	return nil
}

// readRecord reads one record. It allocates memory as data arrives, so a corrupt length
// cannot cause a large allocation.
func (in *recordReader) readRecord() (kind, []byte, error) {
	k, err := in.ReadByte()
	if err != nil {
		return 0, nil, err
	}
	length, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, nil, fmt.Errorf("cannot read record length: %w: %w", err, ErrCorrupt)
	}
	if length > maxRecordBytes {
		return 0, nil, fmt.Errorf("record too large: %d bytes (maximum %d): %w", length, maxRecordBytes, ErrCorrupt)
	}
	body, err := io.ReadAll(io.LimitReader(in.r, int64(length)))
	if err == nil && uint64(len(body)) < length {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, nil, fmt.Errorf("%w: %w", err, ErrCorrupt)
	}
	_, _ = in.sum.Write(body) // writing to a hash never fails
	return kind(k), body, nil
}

// ReadByte implements io.ByteReader for binary.ReadUvarint.
func (in *recordReader) ReadByte() (byte, error) {
	one := make([]byte, 1)
	err := in.readFull(one)
	return one[0], err
}

func (in *recordReader) readFull(b []byte) error {
	if _, err := io.ReadFull(in.r, b); err != nil {
		return fmt.Errorf("truncated snapshot (%w): %w", err, ErrCorrupt)
	}
	_, _ = in.sum.Write(b)
	return nil
}
