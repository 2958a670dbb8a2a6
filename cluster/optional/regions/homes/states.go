package homes

import (
	"context"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/statemap"
)

// Watch is like state.Store.Watch.
func (s *Service) Watch(tenant, channel string, ready func(error)) {
	switch r, err := s.route(channel); {
	case err != nil:
		ready(err)
	case r == nil:
		s.states.Watch(tenant, channel, ready)
	default:
		r.uplink.follow(r, channelKey{tenant, channel, true}, func(_ *clientv1.Position, err error) { ready(err) })
	}
}

// Unwatch is like state.Store.Unwatch.
func (s *Service) Unwatch(tenant, channel string) {
	if u := s.uplinkOf(channel); u != nil {
		u.unfollow(channelKey{tenant, channel, true})
	} else {
		s.states.Unwatch(tenant, channel)
	}
}

// ChangesSince is like state.Store.ChangesSince.
func (s *Service) ChangesSince(tenant, channel string, since *clientv1.Position) *clientv1.State {
	if u := s.uplinkOf(channel); u != nil {
		return u.changesSince(channelKey{tenant, channel, true}, since)
	}
	return s.states.ChangesSince(tenant, channel, since)
}

// Sync is like state.Store.Sync.
func (s *Service) Sync(tenant, channel string, done func(error)) {
	switch r, err := s.route(channel); {
	case err != nil:
		done(err)
	case r == nil:
		s.states.Sync(tenant, channel, done)
	default:
		r.uplink.sync(r, channelKey{tenant, channel, true}, done)
	}
}

// Update is like state.Store.Update.
func (s *Service) Update(tenant string, u *clientv1.Update, session, user string, cancelOnly bool, done func(*clientv1.Position, error)) {
	r, err := s.routeWrite(u.GetChannel())
	if r != nil {
		err = statemap.Validate(u) // saves a round trip, and reports invalid text in the usual way
	}
	switch {
	case err != nil:
		done(nil, err)
	case r == nil:
		s.states.Update(tenant, u, session, user, cancelOnly, done)
	default:
		r.uplink.call(r, &clusterv1.HomeRequest{Method: methodUpdate, Tenant: tenant, Channel: u.Channel, Update: u, Session: session, User: user, CancelOnly: cancelOnly}, withPosition(done))
	}
}

// Enter is like state.Store.Enter.
func (s *Service) Enter(tenant, channel, session string) {
	if u := s.uplinkOf(channel); u != nil {
		u.countSession(channelKey{tenant, channel, true}, &clusterv1.HomeRequest{Method: methodEnter, Session: session})
	} else {
		s.states.Enter(tenant, channel, session)
	}
}

// Leave is like state.Store.Leave.
func (s *Service) Leave(tenant, channel, session string, forGood bool) {
	if u := s.uplinkOf(channel); u != nil {
		u.countSession(channelKey{tenant, channel, true}, &clusterv1.HomeRequest{Method: methodLeave, Session: session, ForGood: forGood})
	} else {
		s.states.Leave(tenant, channel, session, forGood)
	}
}

// Read is like state.Store.Read.
func (s *Service) Read(ctx context.Context, tenant, channel string, keys []string) ([]*clientv1.Operation, *clientv1.Position, error) {
	r, err := s.route(channel)
	switch {
	case err != nil:
		return nil, nil, err
	case r == nil:
		return s.states.Read(ctx, tenant, channel, keys)
	}
	e, err := r.uplink.await(ctx, r, &clusterv1.HomeRequest{Method: methodRead, Tenant: tenant, Channel: channel, Keys: keys})
	return e.GetState().GetOps(), e.GetPosition(), err
}

// WaitEnded is like state.Store.WaitEnded.
func (s *Service) WaitEnded(ctx context.Context, tenant, channel, key string) error {
	r, err := s.route(channel)
	switch {
	case err != nil:
		return err
	case r == nil:
		return s.states.WaitEnded(ctx, tenant, channel, key)
	}
	return r.uplink.waitEnded(ctx, r, channelKey{tenant, channel, true}, key)
}
