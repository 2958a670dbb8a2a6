package registry

import (
	"context"
	"encoding/json"
	"errors"
	"time"
	"unicode/utf8"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

var _ admin.Messages = (*Registry)(nil)

// Broker has the methods of fabric.Fabric that also work for the channels of other regions.
type Broker interface {
	Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error))
	History(tenant string, q *clientv1.GetHistory, done func(*clientv1.History, error))
	Purge(ctx context.Context, tenant, channel string) error
}

// States reads state channels, including those of other regions. See state.Store.
type States interface {
	Read(ctx context.Context, tenant, channel string, keys []string) ([]*clientv1.Operation, *clientv1.Position, error)
}

// homeOf returns the region that stores a channel, or "" if no other region stores it.
func (r *Registry) homeOf(channel string) string {
	if r.HomeOf == nil {
		return ""
	}
	return r.HomeOf(channel)
}

// requireLocal returns an error if a channel is stored in another region.
func (r *Registry) requireLocal(channel string) error {
	if home := r.homeOf(channel); home != "" {
		return api.Errorf(api.ReasonInvalid, "channel %s is stored in region %s; run the command in that region",
			channel, home)
	}
	return nil
}

// maxPreviewBytes limits how much of a publication is shown to operators.
const maxPreviewBytes = 4 << 10

// Watch implements admin.Messages.
func (r *Registry) Watch(ctx context.Context, tenant, channel string, show func(api.Message)) error {
	if err := r.requireLocal(channel); err != nil {
		return err
	}
	return fabricError(r.Fabric.Watch(ctx, tenant, channel, func(w fabric.WatchedPublication) {
		m := messageOf(w.Seq, w.From, w.Data)
		at := w.Time.UTC()
		m.Time, m.Event, m.Omitted = &at, w.Event, w.Omitted
		show(m)
	}))
}

// Newest implements admin.Messages.
func (r *Registry) Newest(ctx context.Context, tenant, channel string, limit int) (*api.Messages, error) {
	h, err := await(ctx, func(done func(*clientv1.History, error)) {
		r.Broker.History(tenant, &clientv1.GetHistory{Channel: channel, Limit: uint32(limit), Newest: true}, done)
	})
	if err != nil {
		return nil, fabricError(err)
	}
	all := &api.Messages{Messages: []api.Message{}}
	for _, p := range h.GetPublications() {
		m, at := messageOf(p.GetSeq(), p.GetSender(), p.GetData()), time.UnixMilli(int64(p.GetTimeMs())).UTC()
		m.Time, m.Event = &at, p.GetEvent()
		all.Messages = append(all.Messages, m)
	}
	return all, nil
}

// Publish implements admin.Messages.
func (r *Registry) Publish(
	ctx context.Context,
	tenant, channel, key string,
	m api.PublishMessage,
) (*api.Published, error) {
	data := m.Data
	var text *string // stays nil for JSON null, which is not a string
	if json.Unmarshal(data, &text) == nil && text != nil {
		data = []byte(*text)
	}
	at, err := await(ctx, func(done func(*clientv1.Position, error)) {
		r.Broker.Publish(tenant, key, &clientv1.Publication{Channel: channel, Event: m.Event, Data: data}, done)
	})
	if err != nil {
		return nil, fabricError(err)
	}
	rule, _ := r.Rule(tenant, channel)
	return &api.Published{Stored: rule.IsHistory(), Epoch: at.GetIncarnation(), Seq: at.GetSeq()}, nil
}

// purgeTimeout limits the duration of a purge, like the timeout of a backend's API call.
const purgeTimeout = 30 * time.Second

// Purge implements admin.Messages.
func (r *Registry) Purge(ctx context.Context, tenant, channel string) error {
	ctx, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	return fabricError(r.Broker.Purge(ctx, tenant, channel))
}

// await starts an asynchronous call and waits until the result arrives or ctx is done. The
// call must invoke the done callback exactly once, and may do so from any goroutine.
func await[A any](ctx context.Context, begin func(done func(A, error))) (A, error) {
	type answer struct {
		value A
		err   error
	}
	answers := make(chan answer, 1)
	begin(func(value A, err error) { answers <- answer{value, err} })
	select {
	case a := <-answers:
		return a.value, a.err
	case <-ctx.Done():
		return *new(A), &status.Error{Code: status.CodeUnavailable, Message: "the request timed out", Temporary: true}
	}
}

func messageOf(seq uint64, from *clientv1.Sender, data []byte) api.Message {
	m := api.Message{Seq: seq, Sender: from.GetUser(), Bytes: len(data)}
	shown := data[:min(len(data), maxPreviewBytes)]
	for cut := 0; cut < utf8.UTFMax-1 && len(shown) < len(data) && !utf8.Valid(shown); cut++ {
		shown = shown[:len(shown)-1] // truncation may have split a multibyte character
	}
	if utf8.Valid(shown) {
		m.Text = string(shown)
	}
	return m
}

// fabricError converts an error from package fabric to an admin API error.
func fabricError(err error) error {
	var refused *status.Error
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &refused):
		return err
	case refused.Code == status.CodeNotFound:
		return api.Errorf(api.ReasonNotFound, "%s", refused.Message)
	case refused.Code == status.CodeConflict:
		return api.Errorf(api.ReasonConflict, "%s", refused.Message)
	case refused.Code == status.CodeUnavailable:
		return api.Errorf(api.ReasonUnavailable, "%s", refused.Message)
	}
	return api.Errorf(api.ReasonBadRequest, "%s", refused.Message)
}
