package embedded

import (
	"slices"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// A read of a state channel must include every confirmed write, so it starts at the stream's leader.

// serveAsLeader responds to the queries for the stream's leader until stop is called. Every replica receives them,
// so that a node need not know the leader. An untrusted leader refuses them.
func (r *replicaReads) serveAsLeader() (stop func(), err error) {
	replica := r.verdict.replica
	subject := streams.LeaderReadSubject(r.cfg.Prefix, replica.name)
	subscription, err := r.witness.connection.Subscribe(subject, func(m *nats.Msg) {
		isLeader := !r.clustered || r.server.JetStreamIsStreamLeader(replica.account.Name, replica.name)
		if isLeader && !r.witness.suspension.isActive.Load() {
			r.respond(m, r.verdict.readAsLeader)
		}
	})
	if err != nil {
		return nil, err
	}
	_ = subscription.SetPendingLimits(maxWaitingLeaderReads, -1) // fails only if the connection is closed
	return func() { _ = subscription.Unsubscribe() }, nil
}

// readAsLeader is like read, but also verifies that a query for last messages has passed over none.
func (v *verdict) readAsLeader(q *streams.Query) (page streams.Page, err error) {
	if v.current() != streams.Trusted {
		return page, errCatchingUp
	}
	for range readTries {
		if page, err = v.read(q); err != nil || page.Pending > 0 || !v.replica.mayHaveMissedLast(q, page.Messages) {
			return page, err
		}
	}
	// Concurrent writes have the same effect on the counts, so the messages decide.
	_, last, _ := v.replica.Bounds()
	if err := v.replica.loadRange(1, last+1); err != nil {
		return page, err
	}
	return v.read(q)
}

// mayHaveMissedLast compares the result of a query for last messages with the store's counts per subject. The server
// lists the subjects of a block without verifying any checksum (see indexCacheBuf). If a message's subject is damaged, it
// therefore returns the previous message, or none.
func (r Replica) mayHaveMissedLast(q *streams.Query, found []streams.StoredMessage) bool {
	return slices.ContainsFunc(q.MultiLast, func(subject string) bool {
		total, _, err := r.store.NumPending(0, subject, false) // loads no block
		if err != nil {
			return true
		}
		if !slices.ContainsFunc(found, func(m streams.StoredMessage) bool { return m.Subject == subject }) {
			return total > 0
		}
		return q.IsThorough && total > 1 && r.store.SubjectsState(subject)[subject].Msgs < total
	})
}
