package transport

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
)

// accept turns the excess away before it costs a goroutine.
func (e *goroutineEngine) accept(nc net.Conn) {
	descriptor := admission.DescriptorOf(nc)
	in, ok := e.enter(peerAddr(nc.RemoteAddr()), descriptor)
	if !ok {
		if e.config.TLS == nil { // a TLS client could not read it
			nc.SetWriteDeadline(time.Now().Add(time.Second))
			nc.Write(e.admission.RefuseAtOnce(in, descriptor))
		}
		nc.Close()
		return
	}
	e.mu.Lock()
	e.pending[nc] = struct{}{}
	e.mu.Unlock()
	go e.shake(nc, in) // joined by conns
}

// shake does the handshake. Whatever comes of it, the socket stays counted, or
// held, until the end.
func (e *goroutineEngine) shake(raw net.Conn, in admission.Entry) {
	taken := false
	defer func() {
		if reason := recover(); reason != nil {
			e.logPanic(reason)
		}
		e.mu.Lock()
		delete(e.pending, raw)
		e.mu.Unlock()
		switch {
		case taken:
		case in.Counted:
			raw.Close()
			e.leave(in.Remote)
		default:
			raw.Close()
			e.release()
		}
	}()
	raw.SetDeadline(time.Now().Add(e.config.HeaderTimeout))
	buf := e.heads.Get().(*[]byte)
	defer e.heads.Put(buf)
	var refusal *admission.Refusal
	var client netip.Addr
	if in.Proxied {
		header := &io.LimitedReader{R: raw, N: int64(len(*buf))}
		if client, refusal = admission.ReadProxy(header, *buf); refusal == nil {
			e.admission.Claim(&in, client)
		} else if header.N == int64(len(*buf)) && time.Since(in.Accepted) < e.config.HeaderTimeout {
			return // see closedUnused
		}
	}
	nc := raw
	if e.config.TLS != nil {
		secure := tls.Server(raw, e.config.TLS)
		nc = secure
		if refusal == nil {
			if taken = e.secure(secure, in); taken {
				return
			}
		}
	}
	var head, early []byte
	if refusal == nil {
		head, early, refusal = readHead(nc, *buf)
	}
	var req admission.Request
	if refusal == nil {
		req, refusal = e.route(head, &in)
		client = cmp.Or(req.Client, client)
	}
	switch {
	case refusal == closedUnused:
	case refusal != nil:
		e.refuse(nc, &in, req.HTTP, refusal)
	case req.Fallback:
		taken = true
		e.web.serve(&webConn{Conn: nc, client: client, early: bytes.Clone((*buf)[:len(head)+len(early)]), gone: func() { e.leave(in.Remote) }})
	case req.Health:
		e.answerHealth(nc, &in, req.HTTP)
	default:
		s := &pendingConn{Request: req, remote: in.Remote, client: client, early: bytes.Clone(early)}
		taken = e.start(nc, s, *buf, &in)
	}
}

// refuse answers a request, or the lack of one.
func (e *goroutineEngine) refuse(nc net.Conn, in *admission.Entry, r *http.Request, refusal *admission.Refusal) {
	e.sayLast(nc, e.admission.Refuse(in, r, refusal))
}

// sayLast writes the last bytes to a client, and waits until it has read them:
// closing with bytes of its own unread would reset the connection, and take the
// answer with it.
func (e *goroutineEngine) sayLast(nc net.Conn, b []byte) {
	nc.SetDeadline(time.Now().Add(e.config.CloseTimeout))
	if _, err := nc.Write(b); err != nil {
		return
	}
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	io.CopyN(io.Discard, nc, message.MaxDiscardBytes)
}

// start makes a WebSocket of nc. It reports whether nc has a new owner.
func (e *goroutineEngine) start(nc net.Conn, s *pendingConn, buf []byte, in *admission.Entry) bool {
	if _, err := nc.Write(e.upgrade(&s.Request)); err != nil {
		return false
	}
	nc.SetDeadline(time.Time{})
	e.recorder.Handshake(time.Since(in.Accepted), s.Early)
	return e.begin(nc, s, buf)
}

// begin serves a WebSocket whose handshake is done, here or elsewhere. It reports whether
// nc has a new owner.
func (e *goroutineEngine) begin(nc net.Conn, s *pendingConn, buf []byte) bool {
	s.HTTP = nil
	if e.waits(s) {
		return e.settleHome(nc, s, buf)
	}
	return e.adopt(nc, s) == nil
}

// answerHealth is GET /ws/health: balancers that can speak WebSocket see what
// a client would.
func (e *goroutineEngine) answerHealth(nc net.Conn, in *admission.Entry, r *http.Request) {
	answer, refusal := e.healthy(r)
	if refusal != nil {
		e.refuse(nc, in, nil, refusal)
		return
	}
	e.sayLast(nc, answer)
}

// closedUnused is the result of readHead for a socket that the peer closed or reset before it sent a
// byte, as TCP health checks and the port probes of other nodes do. It is not counted or logged.
var closedUnused = admission.NewRefusal(400, "closed_unused", "the connection was closed before a request arrived", 0)

// readHead reads up to and including the blank line that ends an HTTP request
// head. Bytes that came with it are early.
func readHead(nc net.Conn, buf []byte) (head, early []byte, refusal *admission.Refusal) {
	for n := 0; ; {
		if n == len(buf) {
			return nil, nil, admission.RefuseHeaderTooBig
		}
		k, err := nc.Read(buf[n:])
		from := max(n-3, 0)
		n += k
		if i := bytes.Index(buf[from:n], []byte("\r\n\r\n")); i >= 0 {
			end := from + i + 4
			return buf[:end], buf[end:n], nil
		}
		if err != nil {
			if isTimeout(err) {
				return nil, nil, admission.RefuseHeaderTimeout
			}
			if n == 0 && (err == io.EOF || errors.Is(err, syscall.ECONNRESET)) {
				return nil, nil, closedUnused
			}
			return nil, nil, admission.RefuseBadRequest
		}
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
