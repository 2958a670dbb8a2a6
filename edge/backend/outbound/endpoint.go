package outbound

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	maxEndpoints = 64
	// Resolved addresses are refreshed in the background once they are older than
	// refreshAfter.
	refreshAfter = 5 * time.Second
	// Resolved addresses are stale once they are older than staleAfter. A request then
	// waits up to staleWait for new addresses.
	staleAfter    = 30 * time.Second
	staleWait     = 500 * time.Millisecond
	lookupTimeout = 10 * time.Second
	// avoidFor is how long an unreachable or unresponsive endpoint stays at the end of the
	// list of endpoints to try.
	avoidFor = 10 * time.Second
)

// endpoint is one IP address of the backend. All fields except ip are guarded by
// Transport.mu.
type endpoint struct {
	ip         string    // empty if a proxy is used or the URL contains an IP address
	pool       *pool     // connections to this address; if nil, the next request creates the pool
	removed    bool      // whether the host has stopped resolving to this address
	unhealthy  bool      // whether the last health check failed
	avoidUntil time.Time // this address is tried last until this time; zero if the last request received a response
}

// resolve looks up the endpoints of t if they are missing or out of date. If a lookup
// fails, the previous endpoints remain in use.
func (t *Transport) resolve(ctx context.Context) error {
	t.mu.Lock()
	if t.ctx.Err() != nil {
		t.mu.Unlock()
		return errClosed
	}
	known, age := len(t.endpoints) > 0, time.Since(t.resolvedAt)
	if t.resolvedCh == nil && (!known || age >= refreshAfter) {
		t.resolvedCh = make(chan struct{})
		t.resolving.Go(t.refreshEndpoints)
	}
	resolvedCh := t.resolvedCh
	t.mu.Unlock()
	if known && age < staleAfter {
		return nil
	}
	var timeout <-chan time.Time
	if known {
		timeout = time.After(staleWait)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timeout:
	case <-resolvedCh:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.endpoints) == 0 {
		return t.resolveErr
	}
	return nil
}

// refreshEndpoints resolves the host and replaces the endpoints. The connections to an
// address stay open if the host still resolves to that address.
func (t *Transport) refreshEndpoints() {
	ips, err := t.lookUpAddresses()
	var unused []*pool
	t.mu.Lock()
	if err == nil {
		fresh := make([]*endpoint, len(ips))
		for i, ip := range ips {
			fresh[i] = &endpoint{ip: ip}
		}
		for _, e := range t.endpoints {
			if i := slices.Index(ips, e.ip); i >= 0 {
				fresh[i] = e
			} else {
				e.removed, unused = true, append(unused, e.pool)
			}
		}
		t.endpoints = fresh
	}
	close(t.resolvedCh)
	t.resolvedCh, t.resolvedAt, t.resolveErr = nil, time.Now(), err
	t.mu.Unlock()
	t.retire(unused...)
}

func (t *Transport) lookUpAddresses() ([]string, error) {
	host := t.origin.Hostname()
	if _, err := netip.ParseAddr(host); err == nil || host == "" || !isASCII(host) || t.proxy != nil || t.proxyErr != nil {
		return []string{""}, t.proxyErr // net/http chooses the address
	}
	ctx, cancel := context.WithTimeout(t.ctx, lookupTimeout)
	defer cancel()
	ips, err := t.cfg.LookupHost(ctx, host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err} // same form as the error from net.Dial
	}
	ips = slices.Compact(slices.Sorted(slices.Values(ips)))
	return ips[:min(len(ips), maxEndpoints)], nil
}

// isASCII reports whether host can be passed to the resolver unchanged. Other names are
// left to net/http, which converts them to Punycode before dialing.
func isASCII(host string) bool {
	return !slices.ContainsFunc([]byte(host), func(c byte) bool { return c >= 0x80 })
}

// orderEndpoints returns the endpoints for a request to try, in order. The order is
// round-robin, with recently failed endpoints last. Unhealthy endpoints are omitted.
func (t *Transport) orderEndpoints() []*endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	var preferred, avoided []*endpoint
	for _, e := range t.endpoints {
		switch {
		case e.unhealthy:
		case now.Before(e.avoidUntil):
			avoided = append(avoided, e)
		default:
			preferred = append(preferred, e)
		}
	}
	t.turn = (t.turn + 1) % (1 << 30)
	ordered := slices.Concat(rotate(preferred, t.turn), rotate(avoided, t.turn))
	if len(preferred) > 0 && !ordered[0].avoidUntil.IsZero() {
		ordered[0].avoidUntil = now.Add(avoidFor) // let only this request test whether the endpoint has recovered
	}
	return ordered
}

func rotate(endpoints []*endpoint, turn int) []*endpoint {
	if len(endpoints) < 2 {
		return endpoints
	}
	first := turn % len(endpoints)
	return slices.Concat(endpoints[first:], endpoints[:first])
}
