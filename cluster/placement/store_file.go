package placement

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"runtime/debug"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// openFile opens a bbolt file after checking that it is not truncated.
func openFile(path string, readOnly bool) (db *bbolt.DB, err error) {
	if err := checkLength(path, readOnly); err != nil {
		return nil, err
	}
	err = guardFaults(path, func() error {
		db, err = bbolt.Open(path, 0o600, &bbolt.Options{
			Timeout:        lockWait,
			ReadOnly:       readOnly,
			NoFreelistSync: true, // reduces disk writes; bbolt rebuilds its list of free pages at startup
			FreelistType:   bbolt.FreelistMapType,
		})
		return err
	})
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return nil, fmt.Errorf("%w (%s)", ErrLocked, path)
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrChecksum), errors.Is(err, berrors.ErrVersionMismatch):
		return nil, &CorruptError{Path: path, Reason: err.Error()}
	case err != nil:
		return nil, fmt.Errorf("placement: open %s: %w", path, err)
	}
	return db, nil
}

// Layout of bbolt's meta page (bbolt 1.5.0, internal/common/meta.go). The fields follow a
// 16-byte page header and use the machine's byte order. The magic number, version, page
// size and flags are 4 bytes each. The root, sequence, freelist, page count, transaction ID
// and FNV-1a checksum are 8 bytes each.
const (
	metaAt       = 16
	metaPageSize = 8
	metaPages    = 40
	metaTx       = 48
	metaSum      = 56
	metaBytes    = 64
	metaMagic    = 0xED0CDAED
)

// checkLength rejects a file that is shorter than the length recorded in its meta page.
// bbolt maps the file into memory, so reading past the end of the file would raise SIGBUS.
// An empty file is treated as missing, because bbolt initializes it as a new database.
func checkLength(path string, mustExist bool) error {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) && !mustExist {
		return nil
	}
	if err != nil {
		return fmt.Errorf("placement: open the Raft log: %w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("placement: stat %s: %w", path, err)
	}
	switch {
	case info.Size() == 0 && mustExist:
		return fmt.Errorf("placement: open the Raft log: %s is empty: %w", path, fs.ErrNotExist)
	case info.Size() == 0:
		return nil
	}
	want := requiredLength(file)
	if want == 0 {
		return &CorruptError{Path: path, Reason: "no valid meta page"}
	}
	if info.Size() < want {
		return &CorruptError{Path: path, Reason: fmt.Sprintf("the file is truncated (%d bytes, expected at least %d)", info.Size(), want)}
	}
	return nil
}

// requiredLength returns the minimum file size according to the newest valid meta page, or
// 0 if neither meta page is valid. The offset of the second meta page equals the page size,
// which is stored in the first meta page. If the first meta page is invalid, common page
// sizes are tried.
func requiredLength(file io.ReaderAt) int64 {
	var newest, want uint64
	readMeta := func(at int64) (pageSize uint32) {
		var meta [metaBytes]byte
		if _, err := file.ReadAt(meta[:], at+metaAt); err != nil {
			return 0
		}
		sum := fnv.New64a()
		sum.Write(meta[:metaSum])
		order := binary.NativeEndian
		if order.Uint32(meta[:]) != metaMagic || sum.Sum64() != order.Uint64(meta[metaSum:]) {
			return 0
		}
		pageSize = order.Uint32(meta[metaPageSize:])
		if tx := order.Uint64(meta[metaTx:]); tx >= newest {
			newest, want = tx, order.Uint64(meta[metaPages:])*uint64(pageSize)
		}
		return pageSize
	}
	if size := readMeta(0); size > 0 {
		readMeta(int64(size))
		return int64(want)
	}
	for size := int64(1 << 10); size <= 1<<16; size <<= 1 {
		if readMeta(size) > 0 {
			break
		}
	}
	return int64(want)
}

// guardFaults calls the given function and converts a panic or memory fault to a
// *CorruptError. bbolt panics or faults when it reads a damaged page.
func guardFaults(path string, read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if fault := recover(); fault != nil {
			err = &CorruptError{Path: path, Reason: fmt.Sprint(fault)}
		}
	}()
	return read()
}

// syncDir flushes a directory's entries to disk.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("placement: sync directory: %w", err)
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return fmt.Errorf("placement: sync directory: %w", err)
	}
	return nil
}
