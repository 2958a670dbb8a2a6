package pgoutbox

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"hawser/edge/backend/api"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

const (
	// batchTime is the time after which a batch starts no further row, so that slow rows are settled soon.
	batchTime = time.Second
	// commandTimeout is that of an API call.
	commandTimeout = 30 * time.Second
)

// batch runs the first rows of a lane.
type batch struct {
	*lane
	term  *term
	cost  int   // reserved memory in bytes
	floor int64 // see head.floor
	rows  []row

	done, refused int             // the number of rows that have run, and how many of them are set aside
	conflicts     int             // how often another publisher got in first
	failure       *clientv1.Error // why the next row must be retried
}

func (b *batch) run(ctx context.Context) {
	if b.failure != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, batchTime+commandTimeout)
	defer cancel()
	if !slices.ContainsFunc(b.rows, func(r row) bool { return r.suspect || r.id <= b.failedID }) {
		b.channel.progress, b.channel.isScanned = nil, false // the stamps have served their purpose
	}
	if slices.ContainsFunc(b.rows, func(r row) bool { return r.isCopied }) {
		b.channel.isScanned = false // this lane may have run the row since its last scan
	}
	began := time.Now()
	for b.done < min(len(b.rows), b.rowLimit()) && b.term.mayAct() && time.Since(began) < batchTime {
		r := &b.rows[b.done]
		// A purge erases the stamps of earlier rows, and its repeat would erase later rows, so it is settled alone.
		isPurge := r.method == "purge"
		// So is a change of sessions, whose repeat could undo a later one.
		isAlone := isPurge || r.changesSessions()
		if isAlone && b.done > 0 {
			return
		}
		w := &write{batch: b, ctx: ctx, row: r}
		failure := b.execute(ctx, w)
		if b.shouldRetry(failure) {
			b.failure, b.failedID = failure, max(b.failedID, r.id)
			return
		}
		r.params, r.refusal = nil, failure
		b.done++
		if b.unknownID == r.id {
			b.unknownID = 0
		}
		if b.unknownPurgeID == r.id {
			b.unknownPurgeID = 0
		}
		if failure != nil {
			b.refused++
			b.term.deps.Log.Warn("outbox row set aside in hawser.outbox_failed",
				"id", r.id, "tenant", b.tenant, "err", failure.Message)
		}
		if isPurge {
			b.channel = knownEnd{}
		}
		isRefusedAfterSend := failure != nil && w.wasSent
		if isAlone || isRefusedAfterSend { // after a crash, the stamp of a later row would hide this refusal
			return
		}
	}
}

func (b *batch) execute(ctx context.Context, w *write) *clientv1.Error {
	switch allowed, invalid := b.term.cfg.Tenants, names.CheckTenant(b.tenant); {
	case b.tenant == "":
		return &clientv1.Error{
			Code:    http.StatusBadRequest,
			Message: `params must be a JSON object with the field "tenant"`,
		}
	case invalid != nil:
		return &clientv1.Error{Code: http.StatusBadRequest, Message: invalid.Error()}
	case !slices.Contains(allowed, b.tenant) && !slices.Contains(allowed, api.AnyTenant):
		return &clientv1.Error{
			Code:    http.StatusForbidden,
			Message: fmt.Sprintf("tenant %q is not listed in outbox.tenants", b.tenant),
		}
	case w.row.params == nil:
		return &clientv1.Error{
			Code:    http.StatusRequestEntityTooLarge,
			Message: fmt.Sprintf("params exceeds the limit of %d bytes", api.MaxRequestBytes),
		}
	}
	var params bytes.Buffer
	if err := json.Compact(&params, w.row.params); err != nil { // PostgreSQL adds spaces, and allows deeper nesting
		return &clientv1.Error{Code: http.StatusBadRequest, Message: err.Error()}
	}
	r := w.row
	if failure := b.checkRepeatedPurge(ctx, r); failure != nil {
		return failure
	}
	unreached, failure := b.term.deps.Execute(ctx, api.Command{
		Tenant:  b.tenant,
		Method:  r.method,
		Params:  params.Bytes(),
		Writer:  w,
		Attempt: r.attempt,
	})
	if r.method == "purge" {
		b.recordPurge(r, failure)
	}
	switch {
	case r.attempt.Region == "":
		r.unreached = unreached
	case failure == nil && len(unreached) > 0:
		return &clientv1.Error{
			Code:    http.StatusServiceUnavailable,
			Message: fmt.Sprintf("region %q has not confirmed the command", r.attempt.Region),
		}
	}
	return failure
}

// shouldRetry reports whether a failure says nothing against the row itself.
func (b *batch) shouldRetry(e *clientv1.Error) bool {
	if e == nil {
		return false
	}
	isTransient := e.Temporary || e.Code == http.StatusTooManyRequests || e.Code > http.StatusInternalServerError
	return isTransient && !b.term.deps.IsRemoved(b.tenant)
}
