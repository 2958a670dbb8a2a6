package acme

import (
	"fmt"
	"time"
)

const timeLayout = "2006-01-02 15:04 MST"

// Status describes the certificate as one node sees it.
type Status struct {
	// Expires is the expiry time of the certificate. It is zero if there is no certificate.
	Expires time.Time
	// Issued and Failed count the orders that this node has finished since it started.
	Issued, Failed uint64
	// HTTPLimitReached counts how often the HTTP-01 listener has reached its connection limit.
	HTTPLimitReached uint64
	// Problem is set if an operator should act. All nodes report a failed order.
	Problem error
}

// Status returns the current status. A nil Keeper returns the zero value.
func (k *Keeper) Status() Status {
	if k == nil {
		return Status{}
	}
	s := k.state.Load()
	status := Status{Issued: k.issued.Load(), Failed: k.failed.Load(), HTTPLimitReached: k.httpLimitReached.Load(), Problem: k.findProblem(s)}
	if s.Certificate.pair != nil {
		status.Expires = s.Certificate.pair.Leaf.NotAfter
	}
	return status
}

// findProblem returns the most important problem, or nil.
func (k *Keeper) findProblem(s *state) error {
	if leader, _ := k.deps.Leader(); leader == k.deps.Self {
		if _, err := k.clusterNames(); err != nil {
			return err
		}
	}
	k.mu.Lock()
	exchangeErr, saveErr := k.exchangeErr, k.state.SaveError()
	k.mu.Unlock()
	c, o := s.Certificate, s.Orders
	switch {
	case exchangeErr != nil:
		return exchangeErr
	case o.Error != "":
		return fmt.Errorf("an order failed: %s; %s; the next attempt is at %s", o.Error, c.describeExpiry(k.now()),
			o.retryAt().UTC().Format(timeLayout))
	case o.isOpen(k.now()) && k.now().Sub(o.Open.CreatedAt) > slowOrderAge:
		return fmt.Errorf("the CA has not finished the order of %s; %s", o.Open.CreatedAt.UTC().Format(timeLayout), c.describeExpiry(k.now()))
	case saveErr != nil:
		return fmt.Errorf("cannot save the certificate: %w", saveErr)
	case c.pair != nil && c.pair.Leaf.NotAfter.Sub(k.now()) < c.lifetime()/8:
		return fmt.Errorf("the renewal is overdue, and %s; check that the cluster has a leader", c.describeExpiry(k.now()))
	}
	return nil
}

func (c certificate) describeExpiry(now time.Time) string {
	switch {
	case c.pair == nil:
		return "the CA has not issued a certificate yet"
	case now.After(c.pair.Leaf.NotAfter):
		return "the current certificate expired on " + c.pair.Leaf.NotAfter.UTC().Format(timeLayout)
	}
	return "the current certificate is valid until " + c.pair.Leaf.NotAfter.UTC().Format(timeLayout)
}
