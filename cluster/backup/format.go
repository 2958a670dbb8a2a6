package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
)

// Format is the version of the file format that this release writes, and the newest that it reads.
const Format = 1

const (
	magic         = "hawser backup\n"
	maxFrameBytes = 1 << 20
	headerBytes   = 5 // the type and the length of a frame
)

// Frame types.
const (
	frameSection = 'S'
	frameData    = 'D'
	frameError   = 'E'
	frameEnd     = 'Z'
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// An InvalidError explains why a file is not a complete backup that this release can read.
type InvalidError struct{ Reason string }

// Error implements error.
func (e *InvalidError) Error() string { return e.Reason }

func invalid(format string, args ...any) error { return &InvalidError{fmt.Sprintf(format, args...)} }

// A writer writes the sections of a backup. Its first error is permanent.
type writer struct {
	out     io.Writer
	sum     hash.Hash
	section string // the section whose first frame has not been written yet, or ""
	data    []byte // data that has not been written yet
	written int64
	err     error
}

func newWriter(out io.Writer) *writer {
	w := &writer{out: out, sum: sha256.New(), data: make([]byte, 0, maxFrameBytes)}
	w.writeRaw(binary.BigEndian.AppendUint32([]byte(magic), Format))
	return w
}

// begin starts a section. The section is omitted unless Write is called.
func (w *writer) begin(name string) {
	w.flush()
	w.section = name
}

// Write appends to the current section.
func (w *writer) Write(p []byte) (int, error) {
	if w.section != "" {
		w.writeFrame(frameSection, []byte(w.section))
		w.section = ""
	}
	for rest := p; len(rest) > 0; {
		n := min(len(rest), maxFrameBytes-len(w.data))
		w.data, rest = append(w.data, rest[:n]...), rest[n:]
		if len(w.data) == maxFrameBytes {
			w.flush()
		}
	}
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

func (w *writer) writeSection(name string, data []byte) {
	w.begin(name)
	_, _ = w.Write(data) // finish reports the error
}

func (w *writer) flush() {
	if len(w.data) > 0 {
		w.writeFrame(frameData, w.data)
		w.data = w.data[:0]
	}
}

// finish completes the backup.
func (w *writer) finish() error {
	w.flush()
	w.writeFrame(frameEnd, w.sum.Sum(nil))
	return w.err
}

// fail ends the backup with an error, which its readers report.
func (w *writer) fail(err error) {
	text := err.Error()
	w.writeFrame(frameError, []byte(text[:min(len(text), maxFrameBytes)]))
}

func (w *writer) writeFrame(kind byte, payload []byte) {
	header := binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload)))
	w.writeRaw(header)
	w.writeRaw(payload)
	w.writeRaw(binary.BigEndian.AppendUint32(nil, checksumOf(header, payload)))
}

func (w *writer) writeRaw(p []byte) {
	if w.err == nil {
		w.sum.Write(p)
		w.written += int64(len(p))
		_, w.err = w.out.Write(p)
	}
}

func checksumOf(header, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(header, castagnoli), castagnoli, payload)
}

// A frameReader reads frames and verifies their checksums.
type frameReader struct {
	in      io.Reader
	offset  int64
	payload []byte // reused for each frame
}

// gzipMagic is the start of a gzip file (RFC 1952).
const gzipMagic = "\x1f\x8b"

// readStart reads the beginning of a file and checks its format version.
func (r *frameReader) readStart() error {
	start := make([]byte, len(magic)+4)
	n, err := io.ReadFull(r.in, start)
	r.offset = int64(n)
	switch seen := min(n, len(magic)); {
	case err == io.EOF:
		return invalid("the file is empty")
	case string(start[:min(n, len(gzipMagic))]) == gzipMagic:
		return invalid("the file is not a hawser backup, but a gzip file; decompress it first")
	case string(start[:n]) == ageMagic || string(start[:n]) == armorMagic:
		return invalid("the backup is encrypted; decrypt it first")
	case string(start[:seen]) != magic[:seen]:
		return invalid("the file is not a hawser backup; decrypt or decompress it if necessary, " +
			"or use hawser raft restore if hawser raft snapshot save wrote it")
	case err != nil:
		return r.explainError(err)
	}
	if format := binary.BigEndian.Uint32(start[len(magic):]); format != Format {
		return invalid("the backup has format version %d, but this release reads only version %d; "+
			"use the release that wrote it, or a later one", format, Format)
	}
	return nil
}

// next returns the next frame. The payload is valid until the next call.
func (r *frameReader) next() (kind byte, payload []byte, err error) {
	at := r.offset
	var header [headerBytes]byte
	if err := r.fill(header[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxFrameBytes {
		return 0, nil, invalid("the backup is corrupted: the frame at byte %d has an invalid length", at)
	}
	if cap(r.payload) < int(size)+crc32.Size {
		r.payload = make([]byte, size+crc32.Size)
	}
	frame := r.payload[:size+crc32.Size]
	if err := r.fill(frame); err != nil {
		return 0, nil, err
	}
	if checksumOf(header[:], frame[:size]) != binary.BigEndian.Uint32(frame[size:]) {
		return 0, nil, invalid("the backup is corrupted: the checksum of the frame at byte %d does not match", at)
	}
	return header[0], frame[:size], nil
}

func (r *frameReader) fill(p []byte) error {
	n, err := io.ReadFull(r.in, p)
	r.offset += int64(n)
	return r.explainError(err)
}

func (r *frameReader) explainError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		// A damaged frame length can also point past the end of the file.
		return invalid("the backup is truncated or corrupted: it ends after %d bytes, before its final checksum",
			r.offset)
	}
	return err
}

// scan reads a whole file and verifies its checksums. It calls begin for each section, with the
// offset of its first data frame, and copies the section to the writer that begin returns. scan
// returns the size of the file.
func scan(file io.Reader, begin func(name string, offset int64) (io.Writer, error)) (int64, error) {
	sum, in := sha256.New(), bufio.NewReader(file)
	r := &frameReader{in: io.TeeReader(in, sum)}
	if err := r.readStart(); err != nil {
		return 0, err
	}
	var section io.Writer
	for {
		at, want := r.offset, sum.Sum(nil)
		kind, payload, err := r.next()
		switch {
		case err != nil:
		case kind == frameSection:
			section, err = begin(string(payload), r.offset)
		case kind == frameData && section != nil:
			_, err = section.Write(payload)
		case kind == frameError:
			err = invalid("the backup is incomplete because it failed while it was written: %s", payload)
		case kind != frameEnd:
			err = invalid("the backup is corrupted: the frame at byte %d is unexpected", at)
		case !bytes.Equal(payload, want):
			err = invalid("the backup is corrupted: its final checksum does not match")
		default:
			if _, err = in.ReadByte(); err == io.EOF {
				return r.offset, nil
			} else if err == nil {
				err = invalid("the file contains other data after the end of the backup at byte %d", r.offset)
			}
		}
		if err != nil {
			return 0, err
		}
	}
}

// A sectionReader reads one section of a file that has been verified.
type sectionReader struct {
	frames frameReader
	data   []byte
	err    error
}

func openSection(file io.ReaderAt, offset, fileSize int64) io.Reader {
	return &sectionReader{frames: frameReader{in: io.NewSectionReader(file, offset, fileSize-offset), offset: offset}}
}

func (r *sectionReader) Read(p []byte) (int, error) {
	for len(r.data) == 0 && r.err == nil {
		var kind byte
		kind, r.data, r.err = r.frames.next()
		if r.err == nil && kind != frameData {
			r.data, r.err = nil, io.EOF
		}
	}
	if len(r.data) == 0 {
		return 0, r.err
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}
