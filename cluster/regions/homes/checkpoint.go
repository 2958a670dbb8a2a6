package homes

import (
	"context"
	"errors"

	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// Checkpoint is like fabric.Fabric.Checkpoint.
func (s *Service) Checkpoint(ctx context.Context, tenant, channel string, since *clientv1.Position) (*clusterv1.Checkpoint, error) {
	r, err := s.routeWrite(channel)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return s.fabric.Checkpoint(ctx, tenant, channel, since)
	}
	e, err := r.uplink.await(ctx, r, &clusterv1.HomeRequest{Method: methodCheckpoint, Tenant: tenant, Channel: channel, Since: since})
	return e.GetCheckpoint(), explainOlderHome(err)
}

// PublishAfter is like fabric.Fabric.PublishAfter.
func (s *Service) PublishAfter(tenant, key, stamp string, after *clientv1.Position, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	switch r, err := s.routeWrite(p.Channel); {
	case err != nil:
		done(nil, err)
	case r == nil:
		s.fabric.PublishAfter(tenant, key, stamp, after, p, done)
	default:
		q := &clusterv1.HomeRequest{Method: methodPublishAfter, Tenant: tenant, Channel: p.Channel, Publication: p, Since: after, Keys: []string{key, stamp}}
		r.uplink.call(r, q, func(e *clusterv1.HomeEvent, err error) { done(e.GetPosition(), explainOlderHome(err)) })
	}
}

var errNoCheckpoints = status.Unavailable("the channel's home region must be upgraded before it can store the rows of an outbox")

// explainOlderHome makes the rejection of an unknown method temporary, so that rows wait for the home's upgrade.
func explainOlderHome(err error) error {
	if e, ok := errors.AsType[*status.Error](err); ok && *e == *errInvalid {
		return errNoCheckpoints
	}
	return err
}
