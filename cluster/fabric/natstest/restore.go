package natstest

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
)

// RestoreRemoved makes a stopped server restore the removed messages of a stream up to a sequence number, as it can
// after a crash. It deletes their tombstones and the index. The messages must still be in the files, which they are
// while the stream has stored less than a megabyte. See TestRolledUpMessageReturns in package embedded.
func RestoreRemoved(t testing.TB, storeDir, stream string, upTo uint64) {
	t.Helper()
	const hasHeadersBit, tombstoneBit = 1 << 31, 1 << 62 // see writeMsgRecordLocked in nats-server
	dir := filepath.Join(storeDir, "jetstream", "$G", "streams", stream, "msgs")
	blocks, _ := filepath.Glob(filepath.Join(dir, "*.blk")) // the pattern is valid
	restored := 0
	for _, path := range blocks {
		rest, err := os.ReadFile(path)
		var kept []byte
		for len(rest) > 0 {
			length, seq := binary.LittleEndian.Uint32(rest)&^hasHeadersBit, binary.LittleEndian.Uint64(rest[4:])
			if seq&tombstoneBit == 0 || seq&^tombstoneBit > upTo {
				kept = append(kept, rest[:length]...)
			} else {
				restored++
			}
			rest = rest[length:]
		}
		if err == nil {
			err = os.WriteFile(path, kept, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "index.db")); err != nil || restored == 0 {
		t.Fatalf("found %d tombstones in %s: %v", restored, dir, err)
	}
}
