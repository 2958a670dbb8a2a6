package acme

import (
	"context"
	"time"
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
	return names, err == nil && s.needsOrder(c.Directory, names, now) && !now.Before(s.Orders.nextOrderAt(c.Directory, c.digest(names)))
}

// isCheckDue reports whether the renewal information should be requested now.
func (k *Keeper) isCheckDue() bool {
	s, now := k.state.Load(), k.now()
	return s.Certificate.pair != nil && s.Certificate.Directory == k.currentConfig().Directory && !s.Orders.isRunning(now) &&
		!now.Before(s.Certificate.CheckAt) && now.Before(s.Certificate.pair.Leaf.NotAfter)
}

// clearObsoleteError ends the alert for a failed order that is no longer needed, for example
// because a misspelled name was removed. It keeps the backoff, because the name may return.
func (k *Keeper) clearObsoleteError() {
	s, now := k.state.Load(), k.now()
	if s.Orders.Error == "" || s.Orders.isRunning(now) {
		return
	}
	k.mu.Lock()
	known := len(k.peers) + 1
	k.mu.Unlock()
	if names, err := k.clusterNames(); err == nil && known >= len(k.deps.Nodes()) && !s.needsOrder(k.currentConfig().Directory, names, now) {
		k.updateOrders(func(o *orders) { o.Error = "" })
	}
}

// order runs one order and shares its outcome. It continues if this node loses the leadership,
// because the new leader waits for the outcome, and an abandoned order may count toward the
// CA's rate limits.
func (k *Keeper) order(ctx context.Context, names []string) {
	c, before := k.currentConfig(), *k.state.Load()
	account, err := accountKey(before.Orders.AccountKey)
	if err != nil {
		k.deps.Log.Warn("cannot create an ACME account key", "err", err)
		return
	}
	limited, cancel := context.WithTimeout(ctx, orderTimeout-exchangeTimeout)
	defer cancel()
	k.updateOrders(func(o *orders) {
		*o = orders{Version: o.Version, AccountKey: account.der, Directory: c.Directory, Request: c.digest(names),
			StartedAt: k.now(), Pending: true, Attempts: o.Attempts + 1, Error: o.Error}
	})
	k.exchangeWithAll(limited)

	names = before.namesToOrder(names, k.now())
	k.deps.Log.Info("ordering an ACME certificate", "node", k.deps.Self, "names", names, "directory", c.Directory)
	ca := newAuthority(c, k.now)
	defer ca.close()
	issued, err := ca.obtain(limited, account.signer, names, before.Certificate, &solver{keeper: k})
	if err != nil && ctx.Err() != nil {
		return // the node is stopping; the next leader retries when the order has timed out
	}
	k.recordOutcome(issued, err, ca.retryAfter)
	k.exchangeWithAll(ctx)
}

func (k *Keeper) recordOutcome(issued certificate, err error, retryAfter time.Time) {
	k.update(func(s *state) {
		o := &s.Orders
		o.Version, o.Pending, o.Challenges, o.RetryAfter = nextVersion(o.Version, k.now()), false, nil, retryAfter
		if err != nil {
			k.failed.Add(1)
			o.Error = describeFailure(err)
			return
		}
		k.issued.Add(1)
		issued.Version = nextVersion(s.Certificate.Version, k.now())
		s.Certificate, o.Attempts, o.Error = issued, 0, ""
	})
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
