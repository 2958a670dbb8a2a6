package gate

import (
	"bufio"
	"bytes"
	"errors"
)

var errBadServerLine = errors.New("the server sent a malformed message")

// outbound passes the server's operations on to a tenant. One goroutine owns it.
type outbound struct {
	*tenantConn
	from   *bufio.Reader
	signer *signer

	// Buffers that are reused for each operation.
	line   []byte
	fields [maxFields][]byte
}

func (out *outbound) loop() {
	for {
		line, err := out.from.ReadSlice('\n')
		if err == nil && isMessage(line) {
			err = out.verifyKey()
		}
		if out.revoked.Load() {
			out.sendError("User Authentication Revoked")
			return
		}
		if err != nil || out.forwardOperation(line) != nil {
			return
		}
	}
}

func hasHeaders(line []byte) bool { return bytes.HasPrefix(line, []byte("HMSG ")) }

func isMessage(line []byte) bool { return hasHeaders(line) || bytes.HasPrefix(line, []byte("MSG ")) }

// forwardOperation sends the operation that starts with line to the client.
func (out *outbound) forwardOperation(line []byte) error {
	payloadBytes := 0
	if isMessage(line) {
		size, ok := out.rewriteMessage(line)
		if !ok {
			return errBadServerLine
		}
		line, payloadBytes = out.line, size+len("\r\n")
	}
	out.mu.Lock()
	defer out.mu.Unlock()
	if _, err := out.toClient.Write(line); err != nil {
		return err
	}
	if err := copyBytes(out.toClient, out.from, payloadBytes); err != nil || hasLine(out.from) {
		return err
	}
	return out.toClient.Flush()
}

// rewriteMessage fills out.line with the client's version of a MSG or HMSG line, and returns the
// size of the message.
func (out *outbound) rewriteMessage(line []byte) (size int, ok bool) {
	sizeFields := 1
	if hasHeaders(line) {
		sizeFields = 2
	}
	fields, ok := splitFields(out.fields[:0], line)
	if !ok || len(fields) < 3+sizeFields {
		return 0, false
	}
	verb, subject, id := fields[0], fields[1], fields[2]
	reply, sizes := fields[3:len(fields)-sizeFields], fields[len(fields)-sizeFields:]
	out.subs.countDelivery(id)
	b := out.appendClientSubject(append(append(out.line[:0], verb...), ' '), subject)
	b = append(append(b, ' '), id...)
	// A tenant cannot respond on any other subject, or forge the acknowledgement of a publication that it observes.
	if len(reply) == 1 && bytes.HasPrefix(reply[0], []byte("_INBOX")) && out.kindOf(subject).isRequest {
		b = out.signer.appendSigned(append(b, ' '), reply[0])
	}
	for _, field := range sizes {
		b = append(append(b, ' '), field...)
	}
	out.line = append(b, "\r\n"...)
	return parseCount(sizes[len(sizes)-1])
}
