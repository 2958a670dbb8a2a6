package pgoutbox

import (
	"context"
	"net/http"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

const (
	// clockMargin allows for the difference between the clocks of a node and a NATS server.
	clockMargin = time.Second

	repeatedPurgeText = "the purge may have run already, and a repeat would delete newer data; " +
		"check the channel, and add the row again if the channel should still be purged"
)

// checkRepeatedPurge refuses a purge that an earlier attempt may have run, unless the channel is empty or
// proves that the purge has not finished. The proof is a message from before the row's insertion. For an empty
// channel, it limits the purge to the copies, because a write could arrive between this check and the purge.
func (b *batch) checkRepeatedPurge(ctx context.Context, r *row) *clientv1.Error {
	mayHaveRun := r.isInherited || r.isCopied || r.isForgotten || r.id <= b.unknownPurgeID
	mayBeRepeat := r.method == "purge" && mayHaveRun
	if !mayBeRepeat || names.CheckChannel(b.name) != nil { // the command itself rejects an invalid name
		return nil
	}
	end, err := b.term.deps.Channels.Checkpoint(ctx, b.tenant, b.name, new(clientv1.Position))
	if err != nil {
		return &clientv1.Error{Code: http.StatusServiceUnavailable, Message: statusOf(err).Message}
	}
	age := time.Duration(end.GetOldestAgeMs()) * time.Millisecond
	hasOlderData := !r.isCopied && age > time.Since(r.createdAt)+clockMargin // a copy may not have the original's time
	switch {
	case age > 0 && !hasOlderData:
		return &clientv1.Error{Code: http.StatusConflict, Message: repeatedPurgeText}
	case !b.term.mayAct(): // the read may have outlasted the lease
		return &clientv1.Error{Code: http.StatusServiceUnavailable, Message: statusOf(errEnding).Message}
	}
	r.attempt.CopiesOnly = age == 0
	return nil
}

// recordPurge notes whether the attempt to run a purge leaves its result unknown. The API rejects the command of a
// tenant that is suspended or over its rate limit before the purge begins. Any other failure can interrupt it.
func (b *batch) recordPurge(r *row, failure *clientv1.Error) {
	isRejected := failure.GetCode() == http.StatusForbidden || failure.GetCode() == http.StatusTooManyRequests
	if b.shouldRetry(failure) && !isRejected {
		b.unknownPurgeID = max(b.unknownPurgeID, r.id)
	}
}
