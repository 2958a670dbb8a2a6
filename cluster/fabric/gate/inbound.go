package gate

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"hawser/proto/names"
	"hawser/proto/support/status"
)

// maxLineBytes limits a client's protocol line. The server's limit is 4,096 bytes, and the gate
// makes inboxes longer.
const maxLineBytes = 4000

// observerQueue precedes the queue groups of a key that cannot publish. Such a key could otherwise take
// messages away from other backends and from the nodes, by joining their groups.
const observerQueue = "~"

// violation is a protocol error that ends the connection. Its text is the one that nats-server
// uses.
type violation string

func (v violation) Error() string { return string(v) }

const (
	errUnknownOperation violation = "Unknown Protocol Operation"
	errLineTooLong      violation = "maximum control line exceeded"
	errPayloadTooLarge  violation = "Maximum Payload Violation"
)

var (
	errForeignSubject = errors.New("the subject is not available to this tenant")
	errForeignReply   = fmt.Errorf("the reply subject must start with %q, or have a NUID after its prefix", inboxPrefix)
	errHeadersTooLong = fmt.Errorf("the headers exceed %d bytes", maxHeaderBytes)
)

// inbound filters the operations that a tenant sends to the server. One goroutine owns it.
type inbound struct {
	*tenantConn
	from   *bufio.Reader
	to     *bufio.Writer
	signer *signer

	// Buffers that are reused for each operation.
	line, out, rawHeaders, headers []byte
	fields                         [maxFields][]byte
}

func (in *inbound) loop() {
	for {
		err := in.forwardOperation()
		if err != nil || !hasLine(in.from) {
			err = errors.Join(err, in.to.Flush())
		}
		if err != nil {
			if v, ok := errors.AsType[violation](err); ok {
				in.sendError(string(v))
			}
			return
		}
	}
}

// forwardOperation reads one operation, and either forwards or refuses it. An error ends the
// connection.
func (in *inbound) forwardOperation() error {
	line, err := in.from.ReadSlice('\n')
	if len(line) > maxLineBytes {
		return errLineTooLong
	}
	if err != nil {
		return err
	}
	in.line = append(in.line[:0], line...) // reading the payload overwrites line
	fields, ok := splitFields(in.fields[:0], in.line)
	if !ok {
		return errUnknownOperation
	}
	is := func(verb string, least, most int) bool {
		return bytes.EqualFold(fields[0], []byte(verb)) && len(fields) > least && len(fields) <= most+1
	}
	switch args := fields[1:]; {
	case is("PUB", 2, 3):
		return in.publish(args[:len(args)-1], nil, args[len(args)-1])
	case is("HPUB", 3, 4):
		return in.publish(args[:len(args)-2], args[len(args)-2], args[len(args)-1])
	case is("SUB", 2, 3):
		return in.subscribe(args)
	case is("UNSUB", 1, 2):
		return in.unsubscribe(args)
	case is("PING", 0, 0):
		_, err = in.to.WriteString("PING\r\n")
	case is("PONG", 0, 0):
		_, err = in.to.WriteString("PONG\r\n")
	default:
		err = errUnknownOperation
	}
	return err
}

// publish handles PUB and HPUB. The subjects are the subject and the optional reply subject.
// headerField is nil for PUB.
func (in *inbound) publish(subjects [][]byte, headerField, totalField []byte) error {
	total, ok := parseCount(totalField)
	headerBytes := 0
	if ok && headerField != nil {
		headerBytes, ok = parseCount(headerField)
	}
	switch {
	case !ok || headerBytes > total:
		return errUnknownOperation
	case total > in.maxPayload:
		return errPayloadTooLarge
	case headerBytes > maxHeaderBytes:
		return in.refusePublication(subjects[0], total, errHeadersTooLong)
	}
	in.rawHeaders = slices.Grow(in.rawHeaders[:0], headerBytes)[:headerBytes]
	if _, err := io.ReadFull(in.from, in.rawHeaders); err != nil {
		return err
	}
	payloadBytes := total - headerBytes
	if why := in.buildPublication(subjects, payloadBytes); why != nil {
		return in.refusePublication(subjects[0], payloadBytes, why)
	}
	token, rest := in.split(subjects[0])
	k := kinds[string(token)]
	method := k.publish // empty for a response, which the subscription has authorized
	if method == namedMethod {
		method = string(rest)
	}
	var body []byte
	if in.key != nil && method == batchMethod {
		body = make([]byte, payloadBytes)
		if _, err := io.ReadFull(in.from, body); err != nil {
			return err
		}
		payloadBytes = 0
	}
	if err := in.verifyKey(); err != nil {
		return err
	}
	if method != "" {
		if why := in.authorize(body, method); why != nil {
			refusal, _ := errors.AsType[status.Error](why)
			return in.failRequest(subjects, payloadBytes, refusal.Code, why)
		}
	}
	if admit := in.gate.cfg.Admit; admit != nil && k.isMessage {
		if why := admit(in.tenant); why != nil {
			return in.failRequest(subjects, payloadBytes, status.TooManyRequests, why)
		}
	}
	if string(token) == "pub" {
		if err := in.pace(total); err != nil {
			return err
		}
	}
	_, _ = in.to.Write(in.out) // the error is sticky
	_, _ = in.to.Write(in.headers)
	_, _ = in.to.Write(body)
	if err := in.copyPayload(in.to, payloadBytes); err != nil {
		return err
	}
	_, err := in.to.WriteString("\r\n")
	return err
}

// buildPublication fills in.out and in.headers with the operation for the server, or returns the
// reason for refusing the publication.
func (in *inbound) buildPublication(subjects [][]byte, payloadBytes int) (err error) {
	subject, ok := subjects[0], true
	if in.kindOf(subject).publish == "" {
		if subject, ok = in.signer.verify(subject); !ok {
			return errForeignSubject
		}
	}
	in.out, in.headers = in.out[:0], in.headers[:0]
	if len(in.rawHeaders) > 0 {
		if in.headers, err = in.appendHeaders(in.headers, in.rawHeaders); err != nil {
			return err
		}
		in.out = append(in.out, 'H')
	}
	in.out = append(append(in.out, "PUB "...), subject...)
	if len(subjects) == 2 {
		if in.out, ok = in.appendInbox(append(in.out, ' '), subjects[1]); !ok {
			return errForeignReply
		}
	}
	if len(in.headers) > 0 {
		in.out = strconv.AppendInt(append(in.out, ' '), int64(len(in.headers)), 10)
	}
	in.out = strconv.AppendInt(append(in.out, ' '), int64(len(in.headers)+payloadBytes), 10)
	in.out = append(in.out, "\r\n"...)
	return nil
}

// copyPayload copies a payload and consumes the line ending that follows it.
func (in *inbound) copyPayload(to io.Writer, n int) error {
	if err := copyBytes(to, in.from, n); err != nil {
		return err
	}
	end, err := in.from.Peek(2)
	if err != nil {
		return err
	}
	if string(end) != "\r\n" {
		return errUnknownOperation
	}
	_, err = in.from.Discard(2)
	return err
}

// refusePublication skips the rest of a message and tells the client. The connection stays open.
func (in *inbound) refusePublication(subject []byte, remaining int, why error) error {
	in.refuse("Publish", subject, why)
	return in.copyPayload(io.Discard, remaining)
}

// failRequest is like refusePublication, but responds with an error if there is a reply subject, so that the
// client's request fails at once instead of timing out. The client must then not also get -ERR,
// because nats.js would fail the request with that error, which looks permanent.
func (in *inbound) failRequest(subjects [][]byte, remaining int, code uint32, why error) error {
	if len(subjects) == 1 || !in.hasEcho {
		return in.refusePublication(subjects[0], remaining, why)
	}
	in.recordRefusal("Publish", subjects[0], why)
	inbox, _ := in.appendInbox(nil, subjects[1]) // buildPublication has checked the subject
	text, _ := json.Marshal(why.Error())
	body := fmt.Sprintf(`{"error":%s,"code":%d}`, text, code)
	if in.kindOf(subjects[0]).isMessage { // the format of a JetStream acknowledgement
		body = fmt.Sprintf(`{"error":{"code":%d,"description":%s}}`, code, text)
	}
	_, _ = fmt.Fprintf(in.to, "PUB %s %d\r\n%s\r\n", inbox, len(body), body) // the error is sticky
	return in.copyPayload(io.Discard, remaining)
}

// refuse reports a refused operation in the words of nats-server, which client libraries
// recognize as an error that does not end the connection.
func (in *inbound) refuse(operation string, subject []byte, why error) {
	in.recordRefusal(operation, subject, why)
	in.sendError(fmt.Sprintf("Permissions Violation for %s to %q: %v", operation, subject, why))
}

func (in *inbound) recordRefusal(operation string, subject []byte, why error) {
	in.gate.refusedOperations.Add(1)
	in.gate.log.Warn("refused a tenant's operation on embedded NATS", "tenant", in.tenant, "operation", operation, "subject", names.Clip(string(subject)), "err", why)
}

// subscribe handles SUB, whose arguments are a subject, an optional queue group and an ID.
func (in *inbound) subscribe(args [][]byte) error {
	if err := in.verifyKey(); err != nil {
		return err
	}
	out, isInbox := in.appendInbox(append(in.out[:0], "SUB "...), args[0])
	if !isInbox {
		why := errForeignSubject
		if methods := in.kindOf(args[0]).subscribe; methods != nil {
			why = in.authorize(nil, methods...)
		}
		if why != nil {
			in.refuse("Subscription", args[0], why)
			return nil
		}
		out = append(out, args[0]...)
	}
	if !in.subs.add(args[len(args)-1]) {
		in.refuse("Subscription", args[0], fmt.Errorf("a connection can have at most %d subscriptions", MaxSubscriptions))
		return nil
	}
	if len(args) == 3 {
		out = append(out, ' ')
		if in.authorize(nil, publishMethod) != nil {
			out = append(out, observerQueue...)
		}
		out = append(out, args[1]...)
	}
	out = append(append(out, ' '), args[len(args)-1]...)
	in.out = append(out, "\r\n"...)
	_, err := in.to.Write(in.out)
	return err
}

// unsubscribe handles UNSUB, whose arguments are an ID and an optional number of messages.
func (in *inbound) unsubscribe(args [][]byte) (err error) {
	limit, ok := 0, true
	if len(args) == 2 {
		if limit, ok = parseCount(args[1]); !ok {
			return errUnknownOperation
		}
	}
	if in.subs.endAfter(args[0], limit) {
		_, err = fmt.Fprintf(in.to, "UNSUB %s\r\n", args[0])
	} else {
		_, err = fmt.Fprintf(in.to, "UNSUB %s %d\r\n", args[0], limit)
	}
	return err
}
