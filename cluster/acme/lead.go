package acme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"slices"
	"time"

	protocol "github.com/mholt/acmez/v3/acme"
)

const (
	// balancerWait is how long the leader must be ready before it orders the first certificate.
	// In this time, load balancers notice the node, and other new nodes report their names.
	balancerWait = 5 * time.Second
	// renewalCheckInterval is the time between requests for renewal information if the CA
	// does not specify it.
	renewalCheckInterval = 6 * time.Hour
)

// lead orders a certificate or updates the renewal time if either is due.
func (k *Keeper) lead(ctx context.Context) {
	k.mu.Lock()
	k.exchangeErr, k.exchangeAt = nil, time.Time{}
	k.mu.Unlock()
	k.expediteAfterReload()
	if _, due := k.dueNames(); !due && !k.isCheckDue() && k.started.Load() {
		k.failingSince = time.Time{}
		k.clearObsoleteError()
		return
	}
	if k.shouldWait(k.exchangeWithAll(ctx)) {
		return
	}
	k.started.Store(true)
	if leader, _ := k.deps.Leader(); leader != k.deps.Self {
		return
	}
	// The exchanges may have provided a newer certificate, a running order or more names.
	if names, due := k.dueNames(); due {
		k.order(ctx, names)
	} else if k.isCheckDue() {
		k.checkRenewal(ctx)
	}
}

// dueNames returns the names of the cluster and reports whether an order should start now.
func (k *Keeper) dueNames() ([]string, bool) {
	names, err := k.clusterNames()
	s, c, now := k.state.Load(), k.currentConfig(), k.now()
	if s.Certificate.pair == nil && (k.readySince.IsZero() || now.Sub(k.readySince) < balancerWait) {
		return nil, false
	}
	return names, err == nil && s.needsOrder(c.Directory, names, now) && !now.Before(s.Orders.nextOrderAt(c.Directory, c.digest(names))) &&
		s.planOrder(c, names, k.servedLeaf(), now) != nil
}

// isCheckDue reports whether the renewal information should be requested now.
func (k *Keeper) isCheckDue() bool {
	s, now := k.state.Load(), k.now()
	return s.Certificate.pair != nil && s.Certificate.Directory == k.currentConfig().Directory && !s.Orders.isRunning(now) &&
		!now.Before(s.Certificate.CheckAt) && now.Before(s.Certificate.pair.Leaf.NotAfter)
}

// clearObsoleteError ends the alert for a failed order that is no longer needed, for example
// because a misspelled name was removed. It keeps the backoff, because the name may return.
// It also drops an unfinished order that is no longer needed.
func (k *Keeper) clearObsoleteError() {
	s, now := k.state.Load(), k.now()
	if s.Orders.Error == "" && s.Orders.Open == nil || s.Orders.isRunning(now) {
		return
	}
	k.mu.Lock()
	known := len(k.peers) + 1
	k.mu.Unlock()
	if names, err := k.clusterNames(); err == nil && known >= len(k.deps.Nodes()) && !s.needsOrder(k.currentConfig().Directory, names, now) {
		k.updateOrders(func(o *orders) { o.Error, o.Open, o.Challenges = "", nil, nil })
	}
}

// order runs one attempt and shares its outcome. It continues if this node loses the leadership,
// because the new leader waits for the outcome.
func (k *Keeper) order(ctx context.Context, names []string) {
	c, before := k.currentConfig(), *k.state.Load()
	account, err := accountKey(before.Orders.AccountKey)
	if err != nil {
		k.deps.Log.Warn("cannot create an ACME account key", "err", err)
		return
	}
	a := &attempt{keeper: k, ca: newAuthority(c, k.now), names: before.planOrder(c, names, k.servedLeaf(), k.now())}
	defer a.ca.close()
	if a.names == nil {
		return // the configuration has just changed
	}
	limited, cancel := k.limitAttempt(ctx)
	defer cancel()
	k.recordStart(a, account, names)
	k.exchangeWithAll(limited)
	issued, err := a.run(limited, account.signer, before.Certificate)
	if err != nil && ctx.Err() != nil {
		return // the node is stopping; the next leader continues when the attempt has timed out
	}
	slow := err != nil && limited.Err() != nil && a.open != nil
	k.update(func(s *state) {
		o := &s.Orders
		o.Version, o.Pending = nextVersion(o.Version, k.now()), false
		if err == nil || !slow && !a.ca.isUnavailable() || o.Open == nil {
			o.Open, o.Challenges = nil, nil
		}
		if err == nil || o.Open != nil || !a.validated {
			o.RefilledAt = o.RefilledAt.Add(-failureInterval) // no validation has failed
		}
		switch {
		case slow:
			o.Attempts, o.Expedited = o.Attempts-1, true
		case err != nil:
			k.recordFailure(s, a, names, err)
		default:
			k.recordSuccess(s, issued, len(a.names) == len(names))
		}
	})
	k.exchangeWithAll(ctx)
	k.shareWithRegions(ctx)
}

// limitAttempt leaves time to share the outcome of an attempt within orderTimeout.
func limitAttempt(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, orderTimeout-exchangeTimeout)
}

// recordStart records that an attempt starts, and gives it the order that it continues, if any.
func (k *Keeper) recordStart(a *attempt, account privateKey, names []string) {
	c, message := a.ca.config, "ordering an ACME certificate"
	omitted := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(a.names, name) })
	k.updateOrders(func(o *orders) {
		last := *o
		*o = orders{Version: o.Version, AccountKey: account.der, Directory: c.Directory, Request: c.digest(names), StartedAt: k.now(), Names: a.names,
			Pending: true, Attempts: o.Attempts + 1, Error: o.Error, Rejected: omitted, RefilledAt: o.takeToken(c.Directory, k.now()), Limits: o.Limits}
		if last.canResume(o.Request, k.now()) && slices.Equal(last.Names, a.names) {
			a.open, o.Open, o.Challenges, message = last.Open, last.Open, last.Challenges, "continuing an unfinished ACME order"
		}
	})
	k.deps.Log.Info(message, "node", k.deps.Self, "names", a.names, "omitted", omitted, "directory", c.Directory)
}

// recordFailure records that an attempt for some or all of the cluster's names has failed.
func (k *Keeper) recordFailure(s *state, a *attempt, names []string, err error) {
	k.failed.Add(1)
	o := &s.Orders
	if a.ca.isRateLimited() && a.account.Status == protocol.StatusValid {
		o.Limits = o.withLimit(a.ca.retryAfter, k.now())
	} else {
		o.RetryAfter = a.ca.retryAfter // the CA is down, or has refused a request that has no names
	}
	rejected := rejectedNames(err, a.names)
	o.Error, o.Rejected = describeFailure(err), slices.Concat(o.Rejected, rejected)
	if a.deaf != "" && len(rejected) > 0 {
		o.Error += "; " + a.deaf
	}
	o.Expedited = o.Attempts <= maxExpedited && len(s.namesToOrder(o.Directory, names, k.servedLeaf(), k.now())) < len(a.names)
	k.deps.Log.Log(slog.LevelWarn, "an ACME order failed", "node", k.deps.Self, "names", a.names, "err", o.Error, "next_attempt", o.retryAt())
}

// recordSuccess installs a new certificate. If the order has omitted names, the error and the
// backoff remain, because those names still need an order.
func (k *Keeper) recordSuccess(s *state, issued certificate, complete bool) {
	k.issued.Add(1)
	issued.Version = nextVersion(s.Certificate.Version, k.now())
	s.Certificate = issued
	if complete {
		s.Orders.Attempts, s.Orders.Error = 0, ""
	}
	k.logCertificate("serving a new ACME certificate", issued)
}

// servedLeaf returns the certificate that clients currently receive, or nil if there is none.
func (k *Keeper) servedLeaf() *x509.Certificate {
	if pair, err := k.GetCertificate(new(tls.ClientHelloInfo)); err == nil && pair != nil {
		return pair.Leaf
	}
	return nil
}

// expediteAfterReload ends the backoff if a node has been reloaded since the last order started.
// The next order contains all names again.
func (k *Keeper) expediteAfterReload() {
	o := k.state.Load().Orders
	if o.Error == "" || o.Pending || o.Expedited && len(o.Rejected) == 0 {
		return
	}
	k.mu.Lock()
	reloaded := k.retry.Equal(o.StartedAt)
	for _, n := range k.peers {
		reloaded = reloaded || n.Retry.Equal(o.StartedAt)
	}
	k.mu.Unlock()
	if reloaded {
		k.updateOrders(func(o *orders) { o.Expedited, o.Rejected = true, nil })
	}
}

// checkRenewal asks the CA when to renew the certificate (RFC 9773). The CA moves that time
// forward if it has to revoke the certificate. If the request fails, the time is unchanged.
func (k *Keeper) checkRenewal(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	ca := newAuthority(k.currentConfig(), k.now)
	defer ca.close()
	checked := k.state.Load().Certificate
	renewAt, wait, err := ca.renewalTime(ctx, checked)
	if err != nil {
		k.deps.Log.Debug("cannot get ACME renewal information", "err", err)
		renewAt, wait = checked.RenewAt, renewalCheckInterval
	}
	k.update(func(s *state) {
		if c := &s.Certificate; c.ChainPEM == checked.ChainPEM {
			// The version is not based on the time, so that this change cannot supersede a newer
			// certificate on an unreachable node.
			c.Version, c.RenewAt, c.CheckAt = c.Version+1, renewAt, k.now().Add(wait)
		}
	})
}
