package membership

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"hawser/cluster/direct"
	"hawser/cluster/peer"
)

// The admin tunnel carries forwarded admin requests over the peer port, for clusters whose admin
// ports do not use TLS. Such a request contains the caller's token, and can contain secrets or
// payloads.
//
//	GET /admin       responds with 204 if this node serves the tunnel
//	    /admin/PATH  is the request for PATH of the admin API
const pathTunnel = "/admin"

// ServeAdminTunnel serves the admin API to other nodes on the peer port. The handler must
// authenticate each request, because the tunnel grants no role.
func (m *Member) ServeAdminTunnel(api http.Handler) {
	mux := m.server.Handler.(*http.ServeMux)
	mux.HandleFunc("GET "+pathTunnel, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	mux.Handle(pathTunnel+"/", http.StripPrefix(pathTunnel, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Host = "peer.invalid" // an API without credentials serves only requests for a loopback host
		api.ServeHTTP(w, r)
	})))
}

// AdminTransport returns a transport for requests to the admin URLs of other nodes. If the peer
// port uses TLS and the URL does not, the request goes through the tunnel. All other requests go
// to plain, and so do those for a node that does not serve the tunnel.
func (m *Member) AdminTransport(plain http.RoundTripper) http.RoundTripper {
	if m.cfg.Peer.TLS == nil {
		return plain
	}
	layer := m.Port.Layer(peer.Admin)
	// Unlike m.peers, this transport has no time limit, because some admin operations are long.
	// It keeps no idle connections, so it does not have to be closed.
	tunnel := direct.Transport(func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, tunnelDialTimeout)
		defer cancel()
		return m.dialPeer(ctx, layer, address)
	})
	tunnel.DisableKeepAlives = true
	return adminTransport{m, plain, tunnel}
}

const tunnelDialTimeout = 10 * time.Second

type adminTransport struct {
	member        *Member
	plain, tunnel http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t adminTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	node := t.member.nodeAtAdminHost(r.URL.Host)
	if r.URL.Scheme != "http" || node == "" {
		return t.plain.RoundTrip(r)
	}
	response, err := t.sendThroughTunnel(r, node)
	// Clients take a refused connection as proof that the process has exited. An in-place upgrade
	// also closes the peer port, but it keeps the admin port open.
	if errors.Is(err, syscall.ECONNREFUSED) && acceptsConnections(r.Context(), r.URL.Host) {
		return nil, errPeerPortClosed
	}
	return response, err
}

var errPeerPortClosed = errors.New("the node is running but its peer port is closed, for example during an in-place upgrade")

// acceptsConnections reports whether a TCP port is open. It sends no data.
func acceptsConnections(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: tunnelDialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was written
	return true
}

// sendThroughTunnel sends a request to a node's peer port, or in clear text if the node does not serve the tunnel.
func (t adminTransport) sendThroughTunnel(r *http.Request, node string) (*http.Response, error) {
	// The answer comes from an authenticated node, so the network cannot force clear text.
	offer, err := t.member.requestPeer(r.Context(), http.MethodGet, node, pathTunnel, nil)
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	_ = offer.Body.Close()
	if offer.StatusCode == http.StatusNotFound {
		return t.plain.RoundTrip(r)
	}
	inner := r.Clone(r.Context())
	inner.URL.Host, inner.URL.Path, inner.URL.RawPath = node+":0", pathTunnel+r.URL.Path, pathTunnel+r.URL.EscapedPath()
	return t.tunnel.RoundTrip(inner)
}

// nodeAtAdminHost returns the ID of the node whose admin URL has the given host and port, or ""
// if there is none.
func (m *Member) nodeAtAdminHost(host string) (id string) {
	for _, n := range m.View().State.GetNodes() {
		// A node that has gone may have had the same address as a current node.
		if u, err := url.Parse(n.GetAdminUrl()); err == nil && u.Host == host && (id == "" || !HasGone(n)) {
			id = n.GetId()
		}
	}
	return id
}
