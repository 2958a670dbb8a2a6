package history

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
)

// A RetiredStream is a stream that no channel rule uses any more.
type RetiredStream struct {
	Name   string
	Tenant string // empty for a shared stream
	// The remaining fields are zero if the stream does not respond.
	Pattern                   string // of the rule that the stream had
	Messages, Bytes, Reserved uint64
}

// listRetired returns the sorted names of the retired streams, including those that do not respond.
func (h *History) listRetired(ctx context.Context) (all []string, err error) {
	if h == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	list := h.api.StreamNames(ctx, jetstream.WithStreamListSubject(RetiredSubject(h.cfg.Prefix, ">")))
	for name := range list.Name() {
		isOwn := strings.HasPrefix(name, streams.Prefix(h.cfg.Prefix))
		if isOwn && !h.isWanted(name) {
			all = append(all, name)
		}
	}
	err = list.Err()
	runsWithoutJetStream := streams.IsDisabled(err) && len(h.All()) == 0
	if err != nil && !runsWithoutJetStream {
		return nil, fmt.Errorf("cannot list the retired streams: %w", streams.ExplainError(err))
	}
	slices.Sort(all)
	return all, nil
}

// isWanted reports whether a current class uses the stream. Such a stream has the retired subject
// only until the leader node has updated it.
func (h *History) isWanted(name string) bool {
	tenant := h.tenants.registry.Current().Get(TenantOfStream(name))
	return slices.ContainsFunc(h.All(), func(s *Stream) bool {
		if s.Name == name {
			return true
		}
		return tenant != nil && s.Class().TenantStreamName(h.cfg.Prefix, tenant) == name
	})
}

// RetiredStreams returns the retired streams, sorted by name.
func (h *History) RetiredStreams(ctx context.Context) ([]RetiredStream, error) {
	retired, err := h.listRetired(ctx)
	if err != nil {
		return nil, status.Unavailable(err.Error())
	}
	if len(retired) == 0 {
		return nil, nil
	}
	all := make([]RetiredStream, len(retired))
	for i, name := range retired {
		all[i] = RetiredStream{Name: name, Tenant: TenantOfStream(name)}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*streams.CheckTimeout) // NATS waits 4s for a stream that does not respond
	defer cancel()
	onlyRetired := jetstream.WithStreamListSubject(RetiredSubject(h.cfg.Prefix, ">"))
	for info := range h.api.ListStreams(ctx, onlyRetired).Info() {
		if i, found := slices.BinarySearch(retired, info.Config.Name); found {
			s := &all[i]
			s.Pattern = strings.TrimSuffix(strings.TrimPrefix(info.Config.Description, descriptionPrefix),
				" of tenant "+s.Tenant)
			s.Messages, s.Bytes, s.Reserved = info.State.Msgs, info.State.Bytes, uint64(max(info.Config.MaxBytes, 0))
		}
	}
	return all, nil
}

// DeleteRetired deletes a retired stream with its data. The error is a *status.Error.
func (h *History) DeleteRetired(ctx context.Context, name string) error {
	retired, err := h.listRetired(ctx)
	switch {
	case err != nil:
		return status.Unavailable(err.Error())
	case !slices.Contains(retired, name):
		message := fmt.Sprintf("there is no retired stream named %q; run hawser channel retired ls to list them",
			names.Clip(name))
		return &status.Error{Code: status.CodeNotFound, Message: message}
	case !h.cfg.IsLeader():
		return status.Unavailable("the channel rules are changing, or a restore is running; try again")
	}
	ctx, cancel := context.WithTimeout(ctx, 2*streams.CheckTimeout)
	defer cancel()
	if err := h.api.DeleteStream(ctx, name); err != nil && !isMissing(err) {
		return status.Unavailable(fmt.Sprintf("cannot delete stream %s: %v", name, streams.ExplainError(err)))
	}
	h.indexer.requestReview()
	h.node.Log.Info("deleted a retired stream", "stream", name)
	return nil
}
