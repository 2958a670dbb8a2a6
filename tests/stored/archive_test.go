//go:build slow

package stored

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/highwayhash"

	"hawser/tests/harness"
)

// pack writes the contents of dir to a compressed archive.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	var b bytes.Buffer
	compressed, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	must(t, err)
	w := tar.NewWriter(compressed)
	must(t, errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), compressed.Close()))
	must(t, os.WriteFile(archive, b.Bytes(), 0o644))
}

// unpack extracts an archive into a temporary directory.
func unpack(t *testing.T, archive string) (dir string) {
	t.Helper()
	data, err := os.ReadFile(archive)
	must(t, err)
	compressed, err := gzip.NewReader(bytes.NewReader(data))
	must(t, err)
	dir = t.TempDir()
	for r := tar.NewReader(compressed); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		must(t, err)
		path := filepath.Join(dir, header.Name)
		if header.FileInfo().IsDir() {
			must(t, os.MkdirAll(path, 0o700))
			continue
		}
		content, err := io.ReadAll(r)
		must(t, err)
		must(t, os.WriteFile(path, content, 0o600))
	}
}

// adoptCounts makes an unpacked countsFile name itself, as the original did. A node would otherwise take the
// directory for a restored copy, and would not use the counts.
func adoptCounts(t *testing.T, path string) {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	own := fmt.Sprintf(`"file":{"inode":%d,"born":%d}`, info.Sys().(*syscall.Stat_t).Ino, birthTime(t, path))
	text := regexp.MustCompile(`"file":\{.*?\}`).ReplaceAllString(harness.MustRead(t, path), own)
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

// advanceMessages adds d to the timestamp of every JetStream message in a data directory. History is
// retained for 30 days at most, so NATS would otherwise delete the messages of an old archive.
// The files that hawser writes itself, and the messages' contents, stay as the release wrote them.
func advanceMessages(t *testing.T, dataDir string, d time.Duration) {
	t.Helper()
	blocks, err := filepath.Glob(filepath.Join(dataDir, "*", "jetstream", "*", "streams", "*", "msgs", "*.blk"))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("found no message blocks in %s: %v", dataDir, err)
	}
	for _, path := range blocks {
		block, err := os.ReadFile(path)
		must(t, err)
		msgs := filepath.Dir(path)
		advanceBlock(t, block, filepath.Base(filepath.Dir(msgs))+"-"+strings.TrimSuffix(filepath.Base(path), ".blk"), d)
		must(t, os.WriteFile(path, block, 0o600))
		must(t, os.RemoveAll(filepath.Join(msgs, "index.db"))) // it repeats the timestamps, and NATS rebuilds it
	}
}

// advanceBlock changes the records of one block file. The name is the stream's, followed by the block's number.
// See writeMsgRecordLocked in nats-server. A record consists of these fields:
//
//	length(4) sequence(8) time(8) subject_length(2) subject [headers_length(4) headers] data checksum(8)
func advanceBlock(t *testing.T, block []byte, name string, d time.Duration) {
	t.Helper()
	const hasHeaders, subjectAt = 1 << 31, 22
	le, key := binary.LittleEndian, sha256.Sum256([]byte(name))
	for len(block) > 0 {
		length := le.Uint32(block)
		record := block[:length&^hasHeaders]
		block = block[len(record):]
		subjectEnd, checksum := subjectAt+int(le.Uint16(record[20:])), record[len(record)-8:]
		content := record[subjectEnd : len(record)-8]
		if length&hasHeaders != 0 {
			content = content[4:]
		}
		sum := func() uint64 {
			return highwayhash.Sum64(bytes.Join([][]byte{record[4:20], record[subjectAt:subjectEnd], content}, nil),
				key[:])
		}
		if sum() != le.Uint64(checksum) {
			t.Fatalf("a record in block %s has an unexpected checksum", name)
		}
		if at := le.Uint64(record[12:]); at != 0 {
			le.PutUint64(record[12:], at+uint64(d))
			le.PutUint64(checksum, sum())
		}
	}
}
