package tlsrecord

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
)

// Sizes in bytes, from RFC 8446 §5.1 and §5.2.
const (
	// HeaderBytes is the size of a record's header.
	HeaderBytes = 5
	// MaxPlaintextBytes is the maximum amount of data in one record.
	MaxPlaintextBytes = 1 << 14
	// MaxSealedBytes is the maximum number of bytes that one call to Seal appends: a KeyUpdate
	// record and a full data record. A record of TLS 1.2 is smaller than that.
	MaxSealedBytes = 2*overheadBytes + keyUpdateBytes + MaxPlaintextBytes

	maxCiphertextBytes = MaxPlaintextBytes + 256
	tagBytes           = 16
	overheadBytes      = HeaderBytes + 1 + tagBytes // the header, the content type and the tag in TLS 1.3
	keyUpdateBytes     = 5
)

// Content types, from RFC 8446 §5.1.
const (
	typeAlert     = 21
	typeHandshake = 22
	typeData      = 23
)

// keyUpdatePrefix is the type and length of a KeyUpdate message. One more byte follows, which is
// 1 if the sender requests an update in return (RFC 8446 §4.6.3).
const keyUpdatePrefix = "\x18\x00\x00\x01"

// Conn is the record layer of one connection. Call Init before any other method. A Conn must not be
// copied, because the copy would reuse sequence numbers.
type Conn struct {
	cache *Cache // immutable after Init

	// Owned by the writing half.
	out keys

	updateRequested atomic.Bool // the peer has requested a key update that Seal has not sent yet

	// Owned by the reading half.
	updatesEpoch uint32 // the Cache epoch in which the updates field is counted
	in           keys
	partial      []byte // the received part of an incomplete record
	err          error  // the error that ended reading
	messageBytes uint8  // number of bytes received of a fragmented KeyUpdate message
	useless      uint8  // number of consecutive records without data
	updates      uint8  // number of key updates in updatesEpoch
}

// Position describes how far another TLS implementation has advanced in one direction.
type Position struct {
	// Secret is the direction's first application traffic secret, or a result of ExpandMaster.
	Secret Secret
	// Record is the last record that was processed in this direction, including its header. It
	// must contain application data.
	Record []byte
	// MinSequence is a lower bound for the sequence number of Record. The actual number may be
	// slightly higher, because session tickets and the Finished message of TLS 1.2 also use sequence numbers.
	MinSequence uint64
}

// maxTickets is how far above Position.MinSequence Init searches for the sequence number.
const maxTickets = 8

// ErrUnverified is returned by Init if a Position's secret does not open its record.
var ErrUnverified = errors.New("tlsrecord: the traffic secret does not open the connection's last record")

// Init continues a connection after the given positions. The suite is a cipher suite ID
// from crypto/tls; see Supports. Init copies the secrets and does not modify the records.
//
// Init does not trust its arguments. It authenticates the last record of each direction, which
// proves that the key and the sequence number are correct. If Init fails, c is closed, and the
// other implementation can keep the connection. If it succeeds and c is used for writing, the
// other implementation must never write again.
func (c *Conn) Init(cache *Cache, suite uint16, read, write Position) error {
	epoch := cache.epoch.Load()
	c.cache, c.in.firstEpoch, c.out.firstEpoch = cache, epoch, epoch
	err := c.in.resume(suite, read)
	if err == nil {
		err = c.out.resume(suite, write)
	}
	if err == nil && !c.out.continuesNonces(write.Record) {
		err = ErrUnverified
	}
	if err != nil {
		c.Clear()
	}
	return err
}

// Clear overwrites the secrets and closes both halves. Expanded ciphers are released to the
// garbage collector, because the standard library cannot overwrite them.
func (c *Conn) Clear() {
	c.in.clear()
	c.out.clear()
	c.partial = nil
}

// RecordBytes returns the total size of the record that starts with the given header.
func RecordBytes(header []byte) int { return HeaderBytes + int(header[3])<<8 + int(header[4]) }

const redacted = "[redacted]"

// Format implements fmt.Formatter. It hides the connection's secrets.
func (*Conn) Format(f fmt.State, _ rune) { io.WriteString(f, redacted) }

// LogValue implements slog.LogValuer. It hides the connection's secrets.
func (*Conn) LogValue() slog.Value { return slog.StringValue(redacted) }

// Secret is a traffic secret. It is redacted when it is printed, logged or encoded as JSON.
type Secret []byte

// Format implements fmt.Formatter.
func (Secret) Format(f fmt.State, _ rune) { io.WriteString(f, redacted) }

// MarshalText implements encoding.TextMarshaler, which log/slog and encoding/json use.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }
