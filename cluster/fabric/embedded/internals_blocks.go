package embedded

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// nats-server indexes a block before it verifies any checksum, and makes an entry for every sequence number that the
// block skips (see indexCacheBuf). One flipped bit in such a number can therefore exhaust the memory. Every start scans
// all blocks, so the node would be killed again and again. See INTERNALS.md.

const (
	// A record starts with its length in 4 bytes and its sequence number in 8. See writeMsgRecordLocked.
	recordStart = 12
	// hasHeadersBit is a flag in the length, and erasedBit and tombstoneBit are flags in the sequence number.
	hasHeadersBit, erasedBit, tombstoneBit = 1 << 31, 1 << 63, 1 << 62
	// harmlessSkip is the number of sequence numbers that the server can index in a few megabytes.
	harmlessSkip = 1 << 20
)

var errStraySequence = errors.New("a record's sequence number is far beyond the end of the stream")

// A blockCheck reads each block file of a replica once, just before a scan makes the server load it. It is safe for
// concurrent use.
type blockCheck struct {
	dir string // immutable

	mu       sync.Mutex
	isListed bool     // guarded by mu, like all following fields
	pending  []string // the files that are still unchecked, oldest first
	horizon  uint64   // the first sequence number of the last file that was checked
	err      error
}

// reach checks the block with the given message and the next block, in which a search may end.
func (c *blockCheck) reach(r Replica, seq uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isListed {
		c.pending, c.isListed = listBlocks(c.dir), true
	}
	for c.err == nil && len(c.pending) > 0 && c.horizon <= seq {
		_, before, _ := r.Bounds()
		first, highest := readSequences(filepath.Join(c.dir, c.pending[0]))
		if _, after, _ := r.Bounds(); highest > max(before, after)+harmlessSkip {
			c.err = fmt.Errorf("%w: %s: %w", errUnreadable, c.pending[0], errStraySequence)
		}
		c.pending, c.horizon = c.pending[1:], first
	}
	return c.err
}

// listBlocks returns the names of the block files in a directory, oldest first. A replica in memory has none.
func listBlocks(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), blockSuffix) {
			names = append(names, entry.Name())
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }) // 9.blk, 10.blk
	return names
}

// readSequences returns the first and the highest sequence number in a block file. It leaves all other faults to the
// server, and stops at the first incomplete record.
func readSequences(path string) (first, highest uint64) {
	file, err := os.Open(path)
	if err != nil {
		return 0, 0
	}
	defer file.Close()
	for records := bufio.NewReaderSize(file, 64<<10); ; {
		start, err := records.Peek(recordStart)
		if err != nil {
			return first, highest
		}
		length, seq := binary.LittleEndian.Uint32(start)&^hasHeadersBit, binary.LittleEndian.Uint64(start[4:])&^erasedBit
		if _, err := records.Discard(int(length)); err != nil || length < recordOverhead {
			return first, highest
		}
		if seq&tombstoneBit == 0 {
			first, highest = cmp.Or(first, seq), max(highest, seq)
		}
	}
}
