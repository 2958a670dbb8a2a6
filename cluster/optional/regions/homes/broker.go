package homes

import (
	"context"
	"errors"

	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// Subscribe is like fabric.Fabric.Subscribe.
func (s *Service) Subscribe(tenant, channel string, ready func(*clientv1.Position, error)) {
	switch r, err := s.route(channel); {
	case err != nil:
		ready(nil, err)
	case r == nil:
		s.fabric.Subscribe(tenant, channel, ready)
	default:
		r.uplink.follow(r, channelKey{tenant, channel, false}, ready)
	}
}

// Unsubscribe is like fabric.Fabric.Unsubscribe.
func (s *Service) Unsubscribe(tenant, channel string) {
	if u := s.uplinkOf(channel); u != nil {
		u.unfollow(channelKey{tenant, channel, false})
	} else {
		s.fabric.Unsubscribe(tenant, channel)
	}
}

// Fetch is like fabric.Fabric.Fetch.
func (s *Service) Fetch(
	tenant, channel string,
	since *clientv1.Position,
	done func([]*clientv1.Publication, bool, error),
) {
	switch r, err := s.route(channel); {
	case err != nil:
		done(nil, false, err)
	case r == nil:
		s.fabric.Fetch(tenant, channel, since, done)
	default:
		r.uplink.fetch(r, channelKey{tenant, channel, false}, since, done)
	}
}

// History is like fabric.Fabric.History.
func (s *Service) History(tenant string, q *clientv1.GetHistory, done func(*clientv1.History, error)) {
	switch r, err := s.route(q.GetChannel()); {
	case err != nil:
		done(nil, err)
	case r == nil:
		s.fabric.History(tenant, q, done)
	default:
		r.uplink.call(r, &clusterv1.HomeRequest{Method: methodHistory, Tenant: tenant, Channel: q.Channel, Query: q},
			func(e *clusterv1.HomeEvent, err error) {
				if err == nil && e.Page == nil {
					err = errFailed
				}
				done(e.GetPage(), err)
			})
	}
}

// PublishChannel is like fabric.Fabric.PublishChannel.
func (s *Service) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	switch r, err := s.routeWrite(p.Channel); {
	case err != nil:
		done(nil, err)
	case r == nil:
		s.fabric.PublishChannel(tenant, p, done)
	default:
		q := &clusterv1.HomeRequest{Method: methodPublishClient, Tenant: tenant, Channel: p.Channel, Publication: p}
		r.uplink.call(r, q, withPosition(done))
	}
}

// Publish is like fabric.Fabric.Publish. An idempotency key applies to all regions.
func (s *Service) Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	switch r, err := s.routeWrite(p.Channel); {
	case err != nil:
		done(nil, err)
	case r == nil:
		s.fabric.Publish(tenant, key, p, done)
	default:
		r.uplink.call(r, &clusterv1.HomeRequest{
			Method:      methodPublishAPI,
			Tenant:      tenant,
			Channel:     p.Channel,
			Publication: p,
			Keys:        []string{key},
		}, withPosition(done))
	}
}

func withPosition(done func(*clientv1.Position, error)) func(*clusterv1.HomeEvent, error) {
	return func(e *clusterv1.HomeEvent, err error) { done(e.GetPosition(), err) }
}

// Divert implements fabric.Config.Divert.
func (s *Service) Divert(tenant, channel string, p entry.RawPublication, done func(ack []byte, err error)) bool {
	r, err := s.routeWrite(channel)
	if err != nil {
		done(nil, err)
	}
	if r == nil {
		return err != nil
	}
	q := &clusterv1.HomeRequest{
		Method:      methodPublishRaw,
		Tenant:      tenant,
		Channel:     channel,
		Publication: &clientv1.Publication{Data: p.Data},
	}
	for name, values := range p.Header {
		for _, value := range values {
			q.Headers = append(q.Headers, &clusterv1.HomeHeader{Name: []byte(name), Value: []byte(value)})
		}
	}
	r.uplink.call(r, q, func(e *clusterv1.HomeEvent, err error) { done(e.GetAck(), err) })
	return true
}

// Purge is like fabric.Fabric.Purge.
func (s *Service) Purge(ctx context.Context, tenant, channel string) error {
	return s.purge(ctx, &clusterv1.HomeRequest{Method: methodPurge, Tenant: tenant, Channel: channel})
}

// PurgeCopies is like fabric.Fabric.PurgeCopies.
func (s *Service) PurgeCopies(ctx context.Context, tenant, channel string) error {
	return s.purge(ctx, &clusterv1.HomeRequest{Method: methodPurge, Tenant: tenant, Channel: channel, CopiesOnly: true})
}

func (s *Service) purge(ctx context.Context, q *clusterv1.HomeRequest) error {
	r, err := s.routeWrite(q.Channel)
	if err != nil {
		return err
	}
	// This region may have stored the channel before it got its present home. Those copies come first, so that
	// their failure leaves the channel unchanged.
	local := s.purgeLocally(ctx, q)
	if errors.Is(local, status.ErrNoHistory) && r != nil {
		local = nil
	}
	failure, _ := errors.AsType[*status.Error](local)
	leavesOnlyRetired := failure != nil && failure.Code == status.CodeConflict
	hasFailed := local != nil && !leavesOnlyRetired
	if r == nil || hasFailed {
		return local
	}
	if _, err := r.uplink.await(ctx, r, q); err != nil {
		return err
	}
	return local
}

func (s *Service) purgeLocally(ctx context.Context, q *clusterv1.HomeRequest) error {
	if q.CopiesOnly {
		return s.fabric.PurgeCopies(ctx, q.Tenant, q.Channel)
	}
	return s.fabric.Purge(ctx, q.Tenant, q.Channel)
}
