package admission

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net/netip"
	"strings"
)

// These forms of RefuseBadRequest say what a peer has sent instead of HTTP/1.1.
var (
	refuseTLS = RefuseBadRequest.withMessage("received a TLS handshake, but this port does not use TLS").withAdvice(
		"make the client or the proxy use ws:// or http:// (for Pusher libraries, turn off forceTLS or useTLS), " +
			"or terminate TLS in a proxy, or set edge.tls_cert_file and edge.tls_key_file")
	refuseProxyHeader = RefuseBadRequest.withMessage("received a PROXY protocol header from an address that may not send one").withAdvice(
		"add the load balancer's address to edge.proxy_protocol_from, or turn off the PROXY protocol in the load balancer")
	refuseHTTP2 = RefuseBadRequest.withMessage("received HTTP/2 without negotiation, but this port expects HTTP/1.1").withAdvice(
		"make the proxy use HTTP/1.1 instead of h2c; gRPC backends use the address in applications.listen")
	refuseNotHTTP = RefuseBadRequest.withMessage("received bytes that are not HTTP").withAdvice(
		"unless the peer is a scanner, it has the wrong port: this one is for WebSocket and HTTP clients, " +
			"NATS clients use nats.listen, and other nodes use cluster.listen")

	// RefuseNoProxyHeader is the form of RefuseBadRequest for a load balancer that omits its header.
	RefuseNoProxyHeader = RefuseBadRequest.withMessage("the connection does not start with a valid PROXY protocol header").withAdvice(
		"turn on the PROXY protocol in the load balancer, or remove its address from edge.proxy_protocol_from")
)

const (
	// maxStartBytes is how much of a request CheckStart examines.
	maxStartBytes = 256
	// tlsHandshake is the type of the first record of a TLS connection (RFC 8446 §5.1).
	tlsHandshake = 22
)

// CheckStart returns a refusal if the first bytes of a connection cannot be the start of an HTTP/1.x
// request. The peer of another protocol would otherwise wait until the header timeout expires.
func CheckStart(start []byte) *Refusal {
	start = start[:min(len(start), maxStartBytes)]
	line, _, isWholeLine := bytes.Cut(start, []byte("\n"))
	method, _, _ := bytes.Cut(line, []byte(" "))
	switch {
	case len(start) == 0:
		return nil
	case start[0] == tlsHandshake:
		return refuseTLS
	case isProxyHeader(start):
		return refuseProxyHeader
	case bytes.HasPrefix(start, []byte("PRI *")): // RFC 9113 §3.4
		return refuseHTTP2
	case bytes.ContainsFunc(method, isNotInMethod), isWholeLine && !bytes.Contains(line, []byte(" HTTP/")):
		return refuseNotHTTP
	}
	return nil
}

// IndexHeadEnd returns the index of the blank line that ends a request head, counted from the given offset,
// or -1. A blank line at the very start ends no head, because a binary PROXY header begins with one.
// CheckStart refuses such a connection.
func IndexHeadEnd(received []byte, from int) int {
	if i := bytes.Index(received[from:], []byte("\r\n\r\n")); i != 0 || from > 0 {
		return i
	}
	return -1
}

// isProxyHeader recognizes both versions of the PROXY protocol by their first five bytes.
func isProxyHeader(start []byte) bool {
	return bytes.HasPrefix(start, []byte("PROXY")) || bytes.HasPrefix(start, []byte("\r\n\r\n\x00"))
}

// isNotInMethod reports whether a character cannot be part of a token (RFC 9110 §5.6.2).
func isNotInMethod(r rune) bool {
	return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
}

// TLSRefusal returns the refusal for a TLS handshake that has failed with err. It is RefusePlaintext
// if the peer has sent an HTTP request instead.
func TLSRefusal(err error) *Refusal {
	record, isNotTLS := errors.AsType[tls.RecordHeaderError](err)
	if !isNotTLS || record.Conn == nil {
		return failedTLS(err.Error())
	}
	switch refusal := CheckStart(record.RecordHeader[:]); refusal {
	case refuseProxyHeader:
		return refusal
	case nil, refuseHTTP2:
		if method, _, _ := bytes.Cut(record.RecordHeader[:], []byte(" ")); isUpperCase(method) {
			return RefusePlaintext
		}
	}
	return refuseNotHTTP.withMessage("received bytes that are neither TLS nor HTTP")
}

func isUpperCase(word []byte) bool {
	return len(word) > 0 && !bytes.ContainsFunc(word, func(r rune) bool { return r < 'A' || r > 'Z' })
}

func failedTLS(why string) *Refusal {
	return RefuseBadRequest.withMessage("the TLS handshake failed: " + why).withAdvice(
		"unless the peer is a scanner, check that it supports TLS 1.2, and that it trusts the node's certificate, " +
			"which must be unexpired, name the host in the URL and include its intermediate certificates")
}

// LogAbandonedTLS logs a client that has closed its socket in the middle of a TLS handshake. Some
// libraries do so instead of sending an alert. The socket is not counted as refused.
func (a *Admission) LogAbandonedTLS(in *Entry) {
	a.logRefusal(nil, failedTLS("the client closed the connection"), func() netip.Addr { return in.from })
}
