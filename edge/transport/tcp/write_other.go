//go:build !linux

package tcp

import (
	"errors"
	"net"

	"hawser/actors/outbox"
)

// Writer is implemented only on Linux. On other systems, the engine uses a writer
// goroutine.
type Writer struct{}

// NewWriter returns nil.
func NewWriter(net.Conn, Recorder) *Writer { return nil }

// WriteBatch implements outbox.Writer.
func (*Writer) WriteBatch([][]byte) (int, error) { return 0, errors.ErrUnsupported }

// Drain is never called, because NewWriter returns nil.
func (*Writer) Drain(*outbox.Outbox) error { return errors.ErrUnsupported }
