package uplink

import (
	"bytes"
	"errors"
	"strconv"
)

var errMalformed = errors.New("uplink: malformed NATS operation")

// An operation is one element of the NATS client protocol, as nats.go or nats-server writes it. Its
// fields point into the buffer that it was read from.
type operation struct {
	raw     []byte // the whole operation
	verb    []byte
	args    []byte // the rest of the first line
	payload []byte // includes the headers
}

// cutOperation returns the first operation in data. Its raw field is nil if that operation is incomplete.
func cutOperation(data []byte) (o operation, err error) {
	end := bytes.IndexByte(data, '\n') + 1
	if end == 0 {
		return operation{}, nil
	}
	o.verb, o.args, _ = bytes.Cut(bytes.TrimRight(data[:end], " \r\n"), []byte{' '})
	switch string(o.verb) {
	case "MSG", "HMSG", "PUB", "HPUB":
		size, err := strconv.Atoi(string(o.args[bytes.LastIndexByte(o.args, ' ')+1:]))
		if err != nil || size < 0 {
			return operation{}, errMalformed
		}
		if size > len(data)-end-len("\r\n") {
			return operation{}, nil
		}
		o.payload = data[end : end+size]
		end += size + len("\r\n")
	}
	o.raw = data[:end]
	return o, nil
}

func (o operation) is(verb string) bool { return string(o.verb) == verb }

func (o operation) isMessage() bool { return o.is("MSG") || o.is("HMSG") }

// address returns the subject and the subscription ID of a message.
func (o operation) address() (subject, sid []byte) {
	subject, rest, _ := bytes.Cut(o.args, []byte{' '})
	sid, _, _ = bytes.Cut(rest, []byte{' '})
	return subject, sid
}

// subscription returns the ID in a SUB operation, and whether the subscription is in a queue group.
func (o operation) subscription() (sid []byte, isQueued bool) {
	last := bytes.LastIndexByte(o.args, ' ')
	return o.args[last+1:], bytes.IndexByte(bytes.TrimRight(o.args[:max(last, 0)], " "), ' ') >= 0
}
