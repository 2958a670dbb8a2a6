package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"syscall"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// caller describes the node that opened a connection and the protocol that it requested.
type caller struct {
	cluster, node string
	protocol      string
	to            string // ID of the node that the dialer wants to reach; "" with TLS, where the dialer checks that ID itself
}

// refusal describes why a connection is rejected.
type refusal struct {
	reason Reason
	err    error // human-readable details
}

func newRefusal(r Reason, format string, args ...any) *refusal {
	return &refusal{r, fmt.Errorf(format, args...)}
}

// serveHandshake runs the server side of the handshake and passes the connection to the
// Layer for its protocol.
func (p *Port) serveHandshake(raw net.Conn) {
	raw.SetDeadline(p.now().Add(p.config.HandshakeTimeout))
	conn, from, bad := p.identifyCaller(raw)
	if bad == nil {
		bad = p.checkCaller(from)
	}
	if bad == nil {
		bad = p.sendWelcome(raw, &Conn{conn, from.node}, from.protocol)
	}
	if bad == nil {
		return
	}
	wasOpen := p.removeGreeting(raw)
	if conn != nil && wasOpen {
		writeMessage(conn, p.welcomeMessage(bad))
	}
	raw.Close()
	if wasOpen { // if the connection is already closed, its rejection has already been counted
		p.recordRefusal(raw, from, bad)
	}
}

// identifyCaller performs the TLS handshake or reads the hello message. The returned connection
// is nil if a response cannot be sent to the remote node.
func (p *Port) identifyCaller(raw net.Conn) (conn net.Conn, from caller, bad *refusal) {
	if p.certs == nil {
		var hello clusterv1.PeerHello
		if err := readMessage(raw, &hello); err != nil {
			return nil, from, newRefusal(reasonOf(err, RefusedHello), "read hello message: %w", err)
		}
		return raw, caller{hello.ClusterId, hello.Node, hello.Protocol, hello.To}, nil
	}
	secure := tls.Server(raw, p.certs.serverConfig())
	ctx, cancel := context.WithTimeout(context.Background(), p.config.HandshakeTimeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, from, newRefusal(reasonOf(err, RefusedTLS), "TLS handshake: %w", err)
	}
	state := secure.ConnectionState()
	id, err := identityOf(state.PeerCertificates[0])
	if err != nil {
		return secure, from, newRefusal(RefusedIdentity, "%w", err)
	}
	return secure, caller{cluster: id.Cluster, node: id.Node, protocol: protocolFromALPN(state.NegotiatedProtocol)}, nil
}

// checkCaller checks whether the remote node is allowed to connect.
func (p *Port) checkCaller(from caller) *refusal {
	switch {
	case from.cluster != p.config.ClusterID:
		return newRefusal(RefusedCluster, "node %q belongs to cluster %q, but this node belongs to cluster %q", from.node, from.cluster, p.config.ClusterID)
	case !isID(from.node):
		return newRefusal(RefusedHello, "invalid node ID %q", from.node)
	case p.certs == nil && from.to != p.config.NodeID:
		return newRefusal(RefusedNode, "the connection was intended for node %q, but it reached node %q; check the peer address", from.to, p.config.NodeID)
	case !isKnownProtocol(from.protocol):
		return newRefusal(RefusedProtocol, "unknown protocol %q", from.protocol)
	}
	return nil
}

// sendWelcome sends the welcome message and then passes the connection to the Layer for its
// protocol. This order ensures that the message precedes anything that the Layer's user
// writes.
func (p *Port) sendWelcome(raw net.Conn, c *Conn, protocol string) *refusal {
	if protocol == probe {
		return p.serveProbes(raw, c)
	}
	p.mu.Lock()
	l := p.layers[protocol]
	p.mu.Unlock()
	switch {
	case l == nil || l.isClosed():
		return newRefusal(RefusedProtocol, "protocol %s is not available on this node; the node does not have that role or is still starting", protocol)
	case !l.reserve():
		return newRefusal(RefusedBusy, "too many connections are waiting to be accepted (limit %d)", p.config.MaxWaiting)
	}
	if bad := p.completeGreeting(raw, c, protocol); bad != nil {
		l.unreserve()
		return bad
	}
	l.enqueueConn(c)
	return nil
}

// completeGreeting sends the welcome message and ends the handshake.
func (p *Port) completeGreeting(raw net.Conn, c *Conn, protocol string) *refusal {
	if err := writeMessage(c, p.welcomeMessage(nil)); err != nil {
		return newRefusal(reasonOf(err, RefusedHello), "send welcome message: %w", err)
	}
	if !p.removeGreeting(raw) {
		return newRefusal(RefusedCrowded, "too many concurrent handshakes")
	}
	c.SetDeadline(time.Time{})
	p.counters.accepted[protocol].Add(1)
	return nil
}

func (p *Port) welcomeMessage(bad *refusal) *clusterv1.PeerWelcome {
	w := &clusterv1.PeerWelcome{ClusterId: p.config.ClusterID, Node: p.config.NodeID, Incarnation: p.Incarnation()}
	if bad != nil {
		w.Refused, w.Message = string(bad.reason), bad.err.Error()
	}
	return w
}

// refusedLine is the log message for a rejected connection.
const refusedLine = "rejected a connection to the peer port"

// isTransient reports whether this kind of rejection is expected while either node is
// starting, stopping or busy. Such rejections are logged only if they persist.
func (r *refusal) isTransient() bool {
	switch r.reason {
	case RefusedTimeout, RefusedProtocol, RefusedBusy:
		return true
	}
	return errors.Is(r.err, io.EOF) || errors.Is(r.err, io.ErrUnexpectedEOF) || errors.Is(r.err, net.ErrClosed) || errors.Is(r.err, syscall.ECONNRESET)
}

// recordRefusal counts and logs a rejected connection. Logging is rate limited per reason,
// so that a port scan or an expired certificate cannot fill the disk.
func (p *Port) recordRefusal(raw net.Conn, from caller, bad *refusal) {
	p.counters.refused[bad.reason].Add(1)
	if bad.isTransient() {
		p.transient.Report(bad.err, "remote", raw.RemoteAddr(), "peer", from.node, "reason", string(bad.reason))
		return
	}
	p.log.Event(slog.LevelWarn, "peer port: "+string(bad.reason), refusedLine, "remote", raw.RemoteAddr(), "peer", from.node, "reason", string(bad.reason), "err", bad.err)
}

// reasonOf returns RefusedTimeout if err is a timeout. Otherwise it returns the given
// reason.
func reasonOf(err error, other Reason) Reason {
	var timeout net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout() {
		return RefusedTimeout
	}
	return other
}
