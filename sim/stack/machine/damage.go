package machine

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing/synctest"
)

// Harm is what happens to a damaged block file.
type Harm string

// The kinds of Harm.
const (
	ZeroedSector Harm = "a zeroed sector"
	FlippedBit   Harm = "a flipped bit"
	DeletedFile  Harm = "a deleted file"
)

const sectorBytes = 512

// Damage describes a fault in one of the files in which nats-server keeps the messages of a stream.
type Damage struct {
	Harm     Harm
	Stream   string // a pattern for the stream's name, as in filepath.Match
	IsNewest bool   // otherwise, an older block is damaged if the stream has one
	Seed     uint64 // selects the block and the offset
}

// DamageBlock damages a block file, and describes the place. The node may be running.
func (m *Machine) DamageBlock(d Damage) (place string, err error) {
	synctest.Wait() // wait until no goroutine is writing
	blocks, err := m.listBlocks(d.Stream)
	if err != nil {
		return "", err
	}
	rng := rand.New(rand.NewPCG(d.Seed, 0))
	index := len(blocks) - 1
	if !d.IsNewest && index > 0 {
		index = rng.IntN(index)
	}
	path := blocks[index]
	place = fmt.Sprintf("%s, which is block %d of %d", path, index+1, len(blocks))
	if d.Harm == DeletedFile {
		return place, os.Remove(path)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	at := rng.IntN(len(content))
	if d.Harm == FlippedBit {
		content[at] ^= 1 << rng.IntN(8)
	} else {
		at -= at % sectorBytes
		clear(content[at:min(at+sectorBytes, len(content))])
	}
	return fmt.Sprintf("byte %d of %s", at, place), overwriteSilently(path, content)
}

// listBlocks returns the block files that are not empty, with the newest last.
func (m *Machine) listBlocks(stream string) ([]string, error) {
	blocks, err := filepath.Glob(filepath.Join(m.dir(), "*", "jetstream", "*", "streams", stream, "msgs", "*.blk"))
	blocks = slices.DeleteFunc(blocks, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || info.Size() == 0
	})
	if len(blocks) == 0 {
		return nil, errors.Join(fmt.Errorf("machine: %s has no block of the stream %s", m.Host.Name(), stream), err)
	}
	slices.SortFunc(blocks, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }) // 9.blk, 10.blk
	return blocks, nil
}

// overwriteSilently keeps the file's mtime, as a failing disk does. No system call can keep the ctime.
func overwriteSilently(path string, content []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, content, 0o600), os.Chtimes(path, info.ModTime(), info.ModTime()))
}
