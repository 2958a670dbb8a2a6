package soak

import (
	"context"
	"crypto/tls"
	"net/http"
	"sync"

	"github.com/nats-io/nats.go"

	"hawser/sim/testbed"
)

// route identifies a link.
type route struct {
	entrance       *entrance
	node           *testbed.Node
	tenant, secret string
}

// link is a backend's connection to one entrance of one node. Each credential has its own link, so a revoked
// credential is tried on the connection on which it was valid. Its methods are safe for concurrent use.
type link struct {
	// Immutable.
	route
	isSecure     bool // the client port uses TLS
	http1, http2 *http.Transport
	natsTLS      *tls.Config // nil for clear text

	mu   sync.Mutex
	nats *nats.Conn // guarded by mu
}

// linkTo returns the link for a route, which connects when it is used.
func (r *run) linkTo(g *region, to route) *link {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.links[to]; l != nil {
		return l
	}
	l := &link{
		route:    to,
		isSecure: r.tls != nil,
		http1:    &http.Transport{TLSClientConfig: r.tls, MaxIdleConnsPerHost: 2 * measuredChannels},
		http2:    &http.Transport{Protocols: new(http.Protocols)},
		natsTLS:  g.natsTLS,
	}
	l.http2.Protocols.SetUnencryptedHTTP2(true)
	r.links[to] = l
	return l
}

// url reads the node's address at each use, because a node that has just joined has no API address yet.
func (l *link) url() string {
	switch {
	case !l.entrance.onClientPort:
		return "http://" + l.node.API
	case l.isSecure:
		return "https://" + l.node.Edge
	}
	return "http://" + l.node.Edge
}

// send makes one attempt. If the node responds with an HTTP error, the result is an *app.Error.
func (l *link) send(ctx context.Context, c call) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return l.entrance.send(l, ctx, c)
}

// disconnect closes the link's idle connections. The link remains usable.
func (l *link) disconnect() {
	l.http1.CloseIdleConnections()
	l.http2.CloseIdleConnections()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nats != nil {
		l.nats.Close()
	}
}
