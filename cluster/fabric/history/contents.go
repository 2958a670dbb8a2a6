package history

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/names"
)

// maxListedSubjects limits the subjects that MayStore lists, because a list delays the stream's writes.
const maxListedSubjects = 1000

// MayStore reports whether a stream of the class holds data of a channel that matches the pattern.
// It also returns true if it cannot tell.
func (h *History) MayStore(ctx context.Context, c Class, pattern string) bool {
	if h == nil || !c.HasStream() || h.mayStoreIn(ctx, c.StreamName(h.cfg.Prefix), pattern) {
		return true
	}
	if !h.HasTenants() {
		return false
	}
	var all []string
	list := h.api.StreamNames(ctx)
	for name := range list.Name() {
		tenant := h.tenants.registry.Current().Get(TenantOfStream(name))
		if tenant != nil && c.TenantStreamName(h.cfg.Prefix, tenant) == name {
			all = append(all, name)
		}
	}
	for _, name := range all {
		if h.mayStoreIn(ctx, name, pattern) {
			return true
		}
	}
	return list.Err() != nil
}

func (h *History) mayStoreIn(ctx context.Context, stream, pattern string) bool {
	handle, err := h.api.Stream(ctx, stream)
	if err != nil {
		return !isMissing(err)
	}
	if state := handle.CachedInfo().State; state.Msgs == 0 || state.NumSubjects > maxListedSubjects {
		return state.Msgs > 0
	}
	info, err := handle.Info(ctx, jetstream.WithSubjectFilter(">"))
	if err != nil {
		return true
	}
	for subject := range info.State.Subjects {
		if channel, isKnown := h.channelOf(subject); isKnown && !names.Match(pattern, channel) {
			continue
		}
		if !info.Config.AllowRollup { // see applyState
			return true
		}
		if last, err := h.getFromLeader(ctx, stream, leaderQuery{LastFor: subject}); err != nil || !last.isPurge() {
			return true
		}
	}
	return false
}

// channelOf returns the channel of a subject in a history or state stream.
func (h *History) channelOf(subject string) (channel string, ok bool) {
	// The number of tokens between each root and the channel. The last of them is the tenant.
	roots := map[string]int{h.cfg.Prefix + ".pub.": 1, stateRoot(h.cfg.Prefix): 2, tenantRoot(h.cfg.Prefix): 3}
	for root, skipped := range roots {
		if rest, found := strings.CutPrefix(subject, root); found {
			tokens := strings.SplitN(rest, ".", skipped+1)
			channel, err := names.ParseSubject(tokens[len(tokens)-1])
			return channel, err == nil && len(tokens) > skipped
		}
	}
	return "", false
}
