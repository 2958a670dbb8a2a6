package acme

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3"
	protocol "github.com/mholt/acmez/v3/acme"
	"golang.org/x/net/netutil"
)

// Protocol is the ALPN name of a TLS-ALPN-01 challenge. It must be the last entry of
// tls.Config.NextProtos.
const Protocol = acmez.ACMETLS1Protocol

// Limits of the HTTP-01 listener. Further connections wait in the kernel's accept queue.
const (
	maxHTTPConns = 256
	httpTimeout  = 3 * time.Second
)

func (c Config) challengeType() string {
	if c.HTTPChallenge {
		return protocol.ChallengeTypeHTTP01
	}
	return protocol.ChallengeTypeTLSALPN01
}

// present makes all nodes respond to the given challenges. It returns the result of shareWithRegions.
func (k *Keeper) present(ctx context.Context, chosen []protocol.Challenge) (problem string) {
	k.updateOrders(func(o *orders) {
		o.Challenges = nil
		for _, c := range chosen {
			o.Challenges = append(o.Challenges, challenge{c.Identifier.Value, c.Token, c.KeyAuthorization})
		}
	})
	k.exchangeWithAll(ctx)
	if problem = k.shareWithRegions(ctx); problem != "" {
		k.deps.Log.Warn("the ACME validation fails if the CA connects to another region", "node", k.deps.Self, "err", problem)
	}
	return problem
}

// ownChallenges returns the challenges of this cluster's unfinished order.
func (k *Keeper) ownChallenges() []challenge {
	if o, now := k.state.Load().Orders, k.now(); o.isRunning(now) || o.isOpen(now) {
		return o.Challenges
	}
	return nil
}

var errNoChallenge = errors.New("acme: no challenge is pending for the requested name")

// GetCertificate implements tls.Config.GetCertificate. It returns the response to a challenge
// if the client is a CA, and the cluster's certificate otherwise. It does not wait for an order.
func (k *Keeper) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == Protocol {
		for _, c := range k.pendingChallenges() {
			if strings.EqualFold(c.Name, hello.ServerName) {
				return acmez.TLSALPN01ChallengeCert(protocol.Challenge{Identifier: protocol.Identifier{Type: "dns", Value: c.Name}, KeyAuthorization: c.KeyAuthorization})
			}
		}
		return nil, errNoChallenge
	}
	if pair := k.state.Load().Certificate.pair; pair != nil {
		return pair, nil
	}
	return k.deps.Fallback(hello)
}

// ServeChallenges responds to HTTP-01 challenges on l until ctx is done. All other requests
// receive status 404.
func (k *Keeper) ServeChallenges(ctx context.Context, l net.Listener) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/acme-challenge/{token}", func(w http.ResponseWriter, r *http.Request) {
		for _, c := range k.pendingChallenges() {
			if c.Token == r.PathValue("token") {
				w.Header().Set("Content-Type", "application/octet-stream")
				_, _ = io.WriteString(w, c.KeyAuthorization) // the CA reports a failed request
				return
			}
		}
		http.NotFound(w, r)
	})
	server := &http.Server{Handler: mux, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout, MaxHeaderBytes: 8 << 10,
		ErrorLog: slog.NewLogLogger(k.deps.Log.Slog().Handler(), slog.LevelDebug)}
	var open atomic.Int64
	server.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			open.Add(-1)
		} else if state == http.StateNew && open.Add(1) >= maxHTTPConns {
			k.httpLimitReached.Add(1)
		}
	}
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(netutil.LimitListener(l, maxHTTPConns)); ctx.Err() == nil {
		k.deps.Log.Error("the listener for ACME challenges has failed; restart the node", "err", err)
	}
}

// newPlaceholder returns a source of a self-signed certificate. No client trusts this
// certificate, but it lets health checks complete a handshake. A load balancer would otherwise
// never pass the first challenge to the node.
func newPlaceholder() (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	key, err := generateKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "hawser is waiting for its ACME certificate"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.signer.Public(), key.signer)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	pair := &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key.signer, Leaf: leaf}
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair, nil }, err
}
