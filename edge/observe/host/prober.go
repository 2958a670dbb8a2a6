package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// connectTimeout allows for one retransmission of the SYN, which is sent after one second (RFC 6298).
	connectTimeout = 1500 * time.Millisecond
	// maxPortProbes is the maximum number of running probes, and also the maximum number of
	// queued probes. A node normally probes two ports on each of two nodes. Requests beyond
	// the limit are dropped without a response, which the requesting node does not count as
	// a failed probe.
	maxPortProbes = 4
)

type probeRequest struct {
	data  []byte
	reply func([]byte)
}

func (p *Ports) queue() chan probeRequest {
	p.once.Do(func() { p.requests = make(chan probeRequest, maxPortProbes) })
	return p.requests
}

// Serve queues another node's request to probe a port, so that Run can handle it. It does
// not block.
func (p *Ports) Serve(_ string, data []byte, reply func([]byte)) {
	select {
	case p.queue() <- probeRequest{data, reply}:
	default:
	}
}

func (p *Ports) probeLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-p.queue():
			ask := new(clusterv1.ProbeAsk)
			if proto.Unmarshal(r.data, ask) != nil {
				continue
			}
			if answer := p.probe(ctx, ask); answer != nil && ctx.Err() == nil {
				if data, err := proto.Marshal(answer); err == nil {
					r.reply(data)
				}
			}
		}
	}
}

// probe opens a TCP connection and closes it without sending anything. This approach also
// works with TLS and the PROXY protocol, and the listener does not count or log the
// connection. probe returns nil if the result is inconclusive.
func (p *Ports) probe(ctx context.Context, ask *clusterv1.ProbeAsk) *clusterv1.ProbeAnswer {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	nodes := p.Nodes()
	i := slices.IndexFunc(nodes, func(n *clusterv1.Node) bool { return n.GetId() == ask.GetNode() })
	listener, err := netip.ParseAddrPort(ask.GetAddress())
	if i < 0 || err != nil {
		return nil
	}
	answer := &clusterv1.ProbeAnswer{OwnReachable: slices.ContainsFunc(p.Ports, func(own *Port) bool { return own.Key == ask.GetKey() && own.reachable.Load() })}
	host := advertisedHost(ctx, nodes[i], listener.Addr().Unmap())
	if host == "" {
		return answer
	}
	target := net.JoinHostPort(host, strconv.Itoa(int(listener.Port())))
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	var lookup *net.DNSError
	var timeout net.Error
	var errno syscall.Errno
	switch {
	case err == nil:
		_ = conn.Close() // no data was sent, so a close error does not matter
		answer.Connected = true
	case errors.As(err, &lookup):
		return nil
	case errors.As(err, &timeout) && timeout.Timeout():
		answer.Error = fmt.Sprintf("%s did not respond within %v", target, connectTimeout)
	case errors.As(err, &errno) && (errno == syscall.ECONNREFUSED || errno == syscall.EHOSTUNREACH || errno == syscall.ENETUNREACH):
		answer.Error = fmt.Sprintf("%s: %v", target, errno)
	default: // a local problem, such as the open file limit
		return nil
	}
	return answer
}

// advertisedHost returns the host to probe for the given listener of n. The result is "" if
// there is no suitable host. It returns only hosts from the node's record in the placement
// ring, so a request cannot direct a probe anywhere else.
func advertisedHost(ctx context.Context, n *clusterv1.Node, listener netip.Addr) string {
	peer, _, _ := net.SplitHostPort(n.GetPeerAddr())
	if listener.IsUnspecified() {
		return peer
	}
	hosts := []string{peer}
	if !listener.IsLoopback() { // a loopback listener is reachable only if the peer address is on loopback too
		for _, text := range []string{n.GetPublicUrl(), n.GetAdminUrl()} {
			if u, err := url.Parse(text); err == nil {
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	if slices.Contains(hosts, listener.String()) {
		return listener.String()
	}
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", peer) // empty if the lookup fails
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Unmap() == listener }) {
		return listener.String()
	}
	return ""
}
