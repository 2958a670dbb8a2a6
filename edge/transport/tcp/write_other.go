//go:build !linux

package tcp

import (
	"errors"
	"net"

	"hawser/actors/outbox"
)

// Writer exists on Linux only; elsewhere a writer goroutine writes.
type Writer struct{}

// NewWriter returns nil.
func NewWriter(net.Conn, Recorder) *Writer { return nil }

// WriteBatch implements outbox.Writer.
func (*Writer) WriteBatch([][]byte) (int, error) { return 0, errors.ErrUnsupported }

// Drain is never called.
func (*Writer) Drain(*outbox.Outbox) error { return errors.ErrUnsupported }
