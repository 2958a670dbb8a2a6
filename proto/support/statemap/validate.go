package statemap

import (
	"errors"
	"fmt"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/mergepatch"
	"hawser/proto/support/status"
)

// Values of Operation.Op.
const (
	OpSet    = "set"
	OpPatch  = "patch"
	OpAppend = "append"
	OpEnd    = "end"
	OpDelete = "delete"
	// These operations occur only in updates.
	OpIncrement = "increment"
	OpCheck     = "check"
)

// Values of Operation.Status.
const (
	Streaming = "streaming"
	Done      = "done"
	Cancelled = "cancelled"
)

// Limits for updates and for the state of a channel.
const (
	MaxOps      = 10000
	MaxKeyBytes = 255
	// MaxBytes limits the size of a channel's state and of an update. It leaves 64 KiB of the
	// default max_payload of NATS for the other contents of a message.
	MaxBytes = 960 << 10
	// KeyOverheadBytes is added to the size of each key and each operation, and
	// detailBytes is added if the key has a status, an owner or a deadline. They are upper
	// bounds on the bytes that the stored format adds.
	KeyOverheadBytes = 16
	detailBytes      = 32
	MaxTTLMs         = 10 * 365 * 24 * 60 * 60 * 1000 // ten years
	maxEpochBytes    = 128
)

// CodeEnded is the error code for a write to a streaming key that has ended.
const CodeEnded = 410

// Validate returns an error with code 400 if an update is malformed, or with code 413 if it
// is too large for any state. It does not check the channel name.
func Validate(u *clientv1.Update) error {
	if n := len(u.GetOps()); n < 1 || n > MaxOps {
		return failf(status.BadRequest, "an update must have between 1 and %d operations, but has %d", MaxOps, n)
	}
	if size := UpdateBytes(u); size > MaxBytes {
		return errUpdateTooLarge(size, MaxBytes)
	}
	if err := validateNumbering(u); err != nil {
		return failf(status.BadRequest, "%v", err)
	}
	for i, op := range u.Ops {
		if err := validateOp(op); err != nil {
			return failf(status.BadRequest, "ops[%d]: %v", i, err)
		}
	}
	return nil
}

// UpdateBytes returns the size of an update, as it counts toward MaxBytes.
func UpdateBytes(u *clientv1.Update) (size int) {
	for _, op := range u.GetOps() {
		size += KeyOverheadBytes + len(op.GetKey()) + len(op.GetData()) + len(op.GetText()) + len(op.GetIncarnation())
	}
	return size
}

// IsCancellation reports whether an update does nothing but cancel keys.
func IsCancellation(u *clientv1.Update) bool {
	for _, op := range u.GetOps() {
		if op.GetOp() != OpEnd || op.GetStatus() != Cancelled || op.GetFailed() {
			return false
		}
	}
	return true
}

// CheckKey returns an error if key is not a valid key.
func CheckKey(key string) error {
	if len(key) < 1 || len(key) > MaxKeyBytes || !utf8.ValidString(key) {
		return fmt.Errorf("the key must be 1 to %d bytes of UTF-8", MaxKeyBytes)
	}
	return nil
}

func validateOp(op *clientv1.Operation) error {
	kind := op.GetOp()
	hasData := kind == OpSet || kind == OpPatch || kind == OpIncrement
	if !hasData && kind != OpAppend && kind != OpEnd && kind != OpDelete && kind != OpCheck {
		return errors.New(`op must be "set", "patch", "increment", "append", "end", "delete" or "check"`)
	}
	if err := CheckKey(op.Key); err != nil {
		return err
	}
	for _, f := range [...]struct {
		name             string
		present, allowed bool
	}{
		{"data", len(op.Data) > 0, hasData},
		{"text", op.Text != "", kind == OpAppend},
		{"offset", op.Offset != nil, kind == OpAppend || kind == OpEnd},
		{"fence", op.Fence != 0, kind == OpAppend || kind == OpEnd},
		{"cancellable", op.Cancellable, kind == OpAppend},
		{"status", op.Status != "", kind == OpEnd},
		{"ttl_ms", op.TtlMs != 0, hasData || kind == OpAppend},
		{"ephemeral", op.Ephemeral, kind == OpSet},
		{"version", op.Version != 0, kind == OpCheck},
		{"incarnation", op.Incarnation != "", kind == OpCheck},
		{"failed", op.Failed, kind == OpEnd},
		{"session", op.Session != "", false},
		{"user", op.User != "", false},
	} {
		if f.present && !f.allowed {
			return fmt.Errorf("the field %s is not allowed in the operation %q", f.name, kind)
		}
	}
	switch {
	case op.TtlMs > MaxTTLMs:
		return fmt.Errorf("ttl_ms must be at most %d", uint64(MaxTTLMs))
	case op.Status != "" && op.Status != Done && op.Status != Cancelled:
		return errors.New(`status must be "done" or "cancelled"`)
	case op.Failed && op.Status != Cancelled:
		return errors.New(`failed requires the status "cancelled"`)
	case !utf8.ValidString(op.Text):
		return errors.New("text is not valid UTF-8")
	case !hasData:
		return nil
	case len(op.Data) == 0:
		return fmt.Errorf("the operation %q requires data", kind)
	case codec.IsTooDeep(op.Data): // JSON clients would receive the data as a string
		return fmt.Errorf("data is nested more than %d levels deep", codec.MaxDataDepth)
	}
	if err := mergepatch.Check(op.Data); err != nil {
		return fmt.Errorf("data is %w", err)
	}
	if kind == OpIncrement {
		if _, err := addNumbers([]byte("0"), op.Data); err != nil {
			return errors.New("the data of an increment must be a JSON number that fits in 64 bits")
		}
	}
	if kind == OpPatch && !mergepatch.IsObject(op.Data) {
		return errors.New(`the data of a patch must be a JSON object; use "set" to replace a value`)
	}
	return nil
}

func failf(code uint32, format string, args ...any) error {
	return status.Permanent(code, fmt.Sprintf(format, args...))
}

func errUpdateTooLarge(size, limit int) error {
	return failf(status.TooLarge, "the update takes %d bytes, but the limit is %d bytes; split it into several updates", size, limit)
}
