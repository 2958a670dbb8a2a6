package client

import (
	"bytes"
	"regexp"
)

var (
	// interimStatus matches the status line of a 1xx response other than 101.
	interimStatus = regexp.MustCompile(`^HTTP/1\.\d 1(0[02-9]|[1-9]\d)`)
	headerEnd     = regexp.MustCompile(`\n\r?\n`)
)

// skipInterim discards the interim responses, such as 103 Early Hints, that precede the
// response to the handshake. RFC 9110 §15.2 requires a client to accept them, but gws
// treats the first response as final. Interim responses count against maxHandshakeBytes.
func (w *wire) skipInterim() error {
	for {
		interim := interimStatus.Match(w.ahead)
		if !interim && (len(w.ahead) >= len("HTTP/1.1 101") || bytes.Contains(w.ahead, []byte("\n"))) {
			return nil
		}
		if end := headerEnd.FindIndex(w.ahead); interim && end != nil {
			w.handshook += end[1]
			w.ahead = w.ahead[end[1]:]
			continue
		}
		if w.handshook+len(w.ahead) > maxHandshakeBytes {
			return errHandshakeTooLong
		}
		var more [1024]byte
		n, err := w.Conn.Read(more[:])
		if n == 0 {
			return err
		}
		w.ahead = append(w.ahead, more[:n]...)
	}
}
