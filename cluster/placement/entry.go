package placement

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// A log entry is stored in the following big-endian format, with sizes in bytes:
//
//	1   format (entryFormat)
//	1   raft.LogType
//	8   term
//	8   time when the leader appended the entry, in Unix nanoseconds; 0 if unknown
//	4   length of the extensions, followed by the extensions
//	..  data
//	4   CRC-32C of the key and all preceding bytes
//
// The checksum is necessary because bbolt only verifies its meta pages.
const (
	entryFormat = 1
	entryHead   = 1 + 1 + 8 + 8 + 4
	entrySum    = 4
	indexBytes  = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

func encodeEntry(entry *raft.Log) []byte {
	b := make([]byte, 0, entryHead+len(entry.Extensions)+len(entry.Data)+entrySum)
	b = append(b, entryFormat, byte(entry.Type))
	b = binary.BigEndian.AppendUint64(b, entry.Term)
	var appended int64
	if !entry.AppendedAt.IsZero() {
		appended = entry.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(appended))
	b = binary.BigEndian.AppendUint32(b, uint32(len(entry.Extensions)))
	b = append(b, entry.Extensions...)
	b = append(b, entry.Data...)
	return binary.BigEndian.AppendUint32(b, entryCRC(indexKey(entry.Index), b))
}

func entryCRC(key, value []byte) uint32 {
	return crc32.Update(crc32.Update(0, castagnoli, key), castagnoli, value)
}

// decodeEntry decodes a stored entry. It copies the data, because key and value point into
// bbolt's memory.
func decodeEntry(key, value []byte, entry *raft.Log) error {
	if len(key) != indexBytes || len(value) < entryHead+entrySum {
		return fmt.Errorf("entry too short: %d-byte key, %d-byte value", len(key), len(value))
	}
	body, sum := value[:len(value)-entrySum], binary.BigEndian.Uint32(value[len(value)-entrySum:])
	if got := entryCRC(key, body); got != sum {
		return fmt.Errorf("checksum mismatch (computed %08x, stored %08x)", got, sum)
	}
	if body[0] != entryFormat {
		return fmt.Errorf("unsupported format %d (expected %d); the entry was written by a newer version", body[0], entryFormat)
	}
	extensions, rest := binary.BigEndian.Uint32(body[entryHead-4:]), body[entryHead:]
	if uint64(extensions) > uint64(len(rest)) {
		return errors.New("extension length exceeds the entry size")
	}
	*entry = raft.Log{
		Index:      binary.BigEndian.Uint64(key),
		Type:       raft.LogType(body[1]),
		Term:       binary.BigEndian.Uint64(body[2:]),
		Extensions: append([]byte(nil), rest[:extensions]...),
		Data:       append([]byte(nil), rest[extensions:]...),
	}
	if appended := int64(binary.BigEndian.Uint64(body[10:])); appended != 0 {
		entry.AppendedAt = time.Unix(0, appended)
	}
	return nil
}
