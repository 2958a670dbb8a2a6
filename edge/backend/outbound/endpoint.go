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
	// refreshAfter is the age at which the addresses are resolved again in the background.
	refreshAfter = 5 * time.Second
	// staleAfter is the age at which a request waits up to staleWait for the new addresses.
	staleAfter    = 30 * time.Second
	staleWait     = 500 * time.Millisecond
	lookupTimeout = 10 * time.Second
	// avoidFor is how long an endpoint that was unreachable or silent is the last choice.
	avoidFor = 10 * time.Second
)

// endpoint is one address of the origin. Transport.mu guards all fields but ip.
type endpoint struct {
	ip         string    // empty if the address is a proxy's, or is in the URL
	pool       *pool     // nil until the next request
	removed    bool      // the host no longer resolves to ip
	unhealthy  bool      // the last check failed
	avoidUntil time.Time // zero if the last request got a response
}

// resolve makes sure that t has endpoints, and refreshes them if they are old. If a lookup
// fails, the previous endpoints stay in use.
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
	var impatient <-chan time.Time
	if known {
		impatient = time.After(staleWait)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-impatient:
	case <-resolvedCh:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.endpoints) == 0 {
		return t.resolveErr
	}
	return nil
}

// refreshEndpoints replaces the endpoints. Addresses that remain keep their connections.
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
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err} // as net.Dial reports it
	}
	ips = slices.Compact(slices.Sorted(slices.Values(ips)))
	return ips[:min(len(ips), maxEndpoints)], nil
}

// isASCII reports whether the resolver accepts host as it is. net/http converts other names
// to Punycode before it dials.
func isASCII(host string) bool {
	return !slices.ContainsFunc([]byte(host), func(c byte) bool { return c >= 0x80 })
}

// orderEndpoints returns the endpoints in the order in which a request tries them: in
// rotation, with the avoided endpoints last and without the unhealthy endpoints.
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
		ordered[0].avoidUntil = now.Add(avoidFor) // only this request tests whether it has recovered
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
