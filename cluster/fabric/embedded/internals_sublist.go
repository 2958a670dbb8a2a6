package embedded

import (
	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/embedded/private"
)

// The public API of nats-server miscounts the subscriptions that match a subject, and can name their queue groups
// only by scanning all subscriptions. This file therefore reads unexported fields. See INTERNALS.md.

// sublistOf returns nil if the server has stopped. It takes no lock, because the list of an account never changes.
func sublistOf(a *server.Account) *server.Sublist {
	if a == nil {
		return nil
	}
	return *private.AccountSublist.Of(a)
}

// countSubscriptions counts the subscriptions of an account that match a subject. In nats-server 2.15.3,
// Account.Interest stops at the first wildcard that matches, unless the subject is in the server's cache.
func countSubscriptions(a *server.Account, subject string) int {
	list := sublistOf(a)
	if list == nil {
		return 0
	}
	matches := list.Match(subject) // the server never modifies a result
	count, groups := private.PlainMatches.Of(matches).Len(), private.QueueMatches.Of(matches)
	for i := range groups.Len() {
		count += groups.Index(i).Len()
	}
	return count
}

// HasSubscribers reports whether a message on the subject would reach a connection or a stream on any server
// of the cluster, apart from the members of one queue group.
func (e *Server) HasSubscribers(subject, exceptGroup string) bool {
	if e == nil || !e.running.Load() {
		return false
	}
	list := sublistOf(e.server.GlobalAccount())
	if list == nil {
		return false
	}
	matches := list.Match(subject) // the server never modifies a result
	if private.PlainMatches.Of(matches).Len() > 0 {
		return true
	}
	groups := private.QueueMatches.Of(matches)
	for i := range groups.Len() {
		members := groups.Index(i)
		if members.Len() > 0 && string(*private.SubscriptionQueue.Of(members.Index(0).Pointer())) != exceptGroup {
			return true
		}
	}
	return false
}
