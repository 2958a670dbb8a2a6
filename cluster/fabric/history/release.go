package history

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/fabric/streams"
)

// A RetainedError reports that a shared stream still has publications of a removed tenant.
type RetainedError struct {
	Tenant  string
	Pattern string    // the pattern of the stream's class
	Expires time.Time // when the newest publication expires; zero if the class has no age limit
	Retired string    // the name of the stream if it is retired; Pattern and Expires are then zero
}

// Error implements error.
func (e *RetainedError) Error() string {
	if e.Retired != "" {
		return fmt.Sprintf("the retired stream %s still has history of tenant %s, which could become readable again; "+
			"delete the stream with hawser channel retired delete", e.Retired, e.Tenant)
	}
	advice := "retry after it has been displaced"
	if !e.Expires.IsZero() {
		advice = "retry after it expires at " + e.Expires.UTC().Add(time.Second).Format(time.RFC3339)
	}
	return fmt.Sprintf("the channel rule %q still has history from before tenant %s was registered, "+
		"which would become readable again; %s", e.Pattern, e.Tenant, advice)
}

// ReleaseName deletes what remains of a removed tenant, so that its tombstone can be purged. It
// must be called on the leader node. The error is a *RetainedError if a shared history stream
// still has publications of the tenant, because such a stream permits no deletion.
func (h *History) ReleaseName(ctx context.Context, tenant string) error {
	if h == nil {
		return nil
	}
	if !h.cfg.IsLeader() || !h.tenants.registry.Current().Removed(tenant) {
		return fmt.Errorf("this node cannot delete the data of tenant %s yet", tenant)
	}
	if err := h.reviewStreams(ctx); err != nil && !streams.IsDisabled(err) {
		return streams.ExplainError(err)
	}
	for _, shared := range h.All() {
		if err := h.releaseShared(ctx, shared, tenant); err != nil {
			return err
		}
	}
	var found Copies
	if err := h.purgeRetired(ctx, tenant, tenant+".>", &found); err != nil || len(found.Retired) == 0 {
		return err
	}
	return &RetainedError{Tenant: tenant, Retired: found.Retired[0]}
}

func (h *History) releaseShared(ctx context.Context, shared *Stream, tenant string) error {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	if _, err := shared.WaitForEpoch(ctx, true); err != nil { // the check deletes the name from the fence
		return err
	}
	if _, fenced := shared.fence.Load().find(tenant); fenced {
		return fmt.Errorf("stream %s has not been updated yet", shared.Name)
	}
	if shared.Class().IsState() {
		return streams.ExplainError(h.purgeSharedState(ctx, shared, tenant))
	}
	newest, err := h.findNewestShared(ctx, shared, tenant)
	if err != nil || newest.Seq == 0 {
		return streams.ExplainError(err)
	}
	retained := &RetainedError{Tenant: tenant, Pattern: shared.Class().Pattern}
	if shared.Class().MaxAge() > 0 {
		retained.Expires = newest.Time.Add(shared.Class().MaxAge())
	}
	return retained
}
