package api

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/apilimits"
)

// target is a request that applies either to all sessions of a user or to one session.
type target interface {
	GetUser() string
	GetSession() string
}

// checkTarget verifies that the request contains either a valid user ID or a valid session
// ID, but not both.
func checkTarget(q target) error {
	user, session := q.GetUser(), q.GetSession()
	switch {
	case (user == "") == (session == ""):
		return newError(400, "specify exactly one of \"user\" and \"session\"")
	case user != "":
		return checkUser(user)
	case !apilimits.IsSessionID(session):
		return newError(400, fmt.Sprintf(
			"invalid session ID %q: it must consist of 1 to %d letters, digits, underscores or hyphens",
			names.Clip(session), apilimits.MaxSessionBytes))
	}
	return nil
}

func checkUser(user string) error {
	if err := names.CheckUser(user); err != nil {
		return newError(400, err.Error())
	}
	return nil
}

// checkAfter rejects a page cursor that is too long to be a user ID, a session ID or a
// channel name.
func checkAfter(after string) error {
	if len(after) > names.MaxUserBytes {
		return newError(400,
			fmt.Sprintf(`"after" is too long (%d bytes); set it to the last item of the previous page`, len(after)))
	}
	return nil
}

// requestChange returns a future that sends the request to the cluster. The reply callback
// converts the result to a response.
func (s *Server) requestChange(
	request *clusterv1.ChangeAsk,
	reply func(*clusterv1.ChangeAnswer, *appv1.Unreached) proto.Message,
) future {
	return func(ctx context.Context) (proto.Message, error) {
		done, err := s.cluster.Change(ctx, request)
		unreached, err := reportUnreached(ctx, err)
		if err != nil {
			return nil, err
		}
		return reply(done, unreached), nil
	}
}

// checkSubscription verifies that the request specifies a user or a session, and that every
// channel matches a rule.
func (s *Server) checkSubscription(tenant string, q target, channels []string) error {
	if err := cmp.Or(checkTarget(q), checkItems("channels", len(channels), apilimits.MaxChannels)); err != nil {
		return err
	}
	for _, channel := range channels {
		if _, err := s.access.Load().rule(tenant, channel); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) subscribe(tenant string, q *appv1.SubscribeRequest, data []byte) future {
	if err := s.checkSubscription(tenant, q, q.GetChannels()); err != nil {
		return failedFuture(err)
	}
	request := &clusterv1.ChangeAsk{
		Tenant:    tenant,
		User:      q.GetUser(),
		Session:   q.GetSession(),
		Subscribe: q.GetChannels(),
		Data:      data,
	}
	return s.requestChange(request, func(done *clusterv1.ChangeAnswer, unreached *appv1.Unreached) proto.Message {
		all := &appv1.SubscribeResponse{Sessions: done.GetSessions(), Unreached: unreached}
		for _, r := range done.GetRefusals() {
			all.Refusals = append(all.Refusals, &appv1.SubscribeResponse_Refusal{
				Session: r.GetSession(),
				Channel: r.GetChannel(),
				Error:   &clientv1.Error{Code: r.GetCode(), Message: r.GetMessage(), Temporary: r.GetTemporary()},
			})
		}
		return all
	})
}

func (s *Server) unsubscribe(tenant string, q *appv1.UnsubscribeRequest) future {
	if err := s.checkSubscription(tenant, q, q.GetChannels()); err != nil {
		return failedFuture(err)
	}
	request := &clusterv1.ChangeAsk{
		Tenant:      tenant,
		User:        q.GetUser(),
		Session:     q.GetSession(),
		Unsubscribe: q.GetChannels(),
	}
	return s.requestChange(request, func(done *clusterv1.ChangeAnswer, unreached *appv1.Unreached) proto.Message {
		return &appv1.UnsubscribeResponse{Sessions: done.GetSessions(), Unreached: unreached}
	})
}

func (s *Server) refresh(tenant string, q *appv1.RefreshRequest, attempt Attempt) future {
	if err := checkTarget(q); err != nil {
		return failedFuture(err)
	}
	if q.GetNewToken() {
		return s.demandToken(tenant, q)
	}
	if q.GetForMs() != 0 {
		return failedFuture(newError(400, `"for_ms" requires "new_token"`))
	}
	if err := codec.CheckClaims(q.GetClaims()); err != nil {
		return failedFuture(newError(400, err.Error()))
	}
	if q.GetExpiresMs() == 0 && q.GetClaims() == nil {
		return failedFuture(newError(400,
			"specify at least one of \"expires_ms\" and \"claims\", or set \"new_token\""))
	}
	expiresMs := min(q.GetExpiresMs(), math.MaxInt64/uint64(time.Millisecond)) // must fit in a time.Duration
	request := &clusterv1.ChangeAsk{
		Tenant:    tenant,
		User:      q.GetUser(),
		Session:   q.GetSession(),
		Refresh:   true,
		ExpiresMs: expiresMs,
		Claims:    q.GetClaims(),

		HasPublicClaims: attempt.hasPublicClaims,
	}
	if attempt.IsRepeat {
		request.OpenedBeforeMs = attempt.Cutoff.UnixMilli()
		if expiresMs > 0 { // at least a millisecond remains, because 0 would keep the expiry
			request.ExpiresMs -= min(uint64(time.Since(attempt.start()).Milliseconds()), expiresMs-1)
		}
	}
	return s.requestChange(request, func(done *clusterv1.ChangeAnswer, unreached *appv1.Unreached) proto.Message {
		return &appv1.RefreshResponse{Sessions: done.GetSessions(), Unreached: unreached}
	})
}

func (s *Server) block(tenant string, q *appv1.BlockRequest) future {
	if err := checkUser(q.GetUser()); err != nil {
		return failedFuture(err)
	}
	if ms := q.GetForMs(); ms == 0 || ms > uint64(apilimits.MaxBlock.Milliseconds()) {
		return failedFuture(newError(400, fmt.Sprintf(`"for_ms" is %d; it must be between 1 and %d (366 days)`,
			ms, apilimits.MaxBlock.Milliseconds())))
	}
	return func(ctx context.Context) (proto.Message, error) {
		attempt := AttemptOf(ctx)
		until := attempt.start().Add(time.Duration(q.GetForMs()) * time.Millisecond)
		if attempt.IsRepeat && time.Now().After(until) {
			return &appv1.BlockResponse{}, nil
		}
		sessions, err := s.cluster.Block(ctx, tenant, q.GetUser(), until)
		unreached, err := reportUnreached(ctx, err)
		return &appv1.BlockResponse{Sessions: uint32(sessions), Unreached: unreached}, err
	}
}

func (s *Server) unblock(tenant string, q *appv1.UnblockRequest) future {
	if err := checkUser(q.GetUser()); err != nil {
		return failedFuture(err)
	}
	return func(ctx context.Context) (proto.Message, error) {
		blocked, err := s.cluster.Unblock(ctx, tenant, q.GetUser())
		unreached, err := reportUnreached(ctx, err)
		return &appv1.UnblockResponse{Blocked: blocked, Unreached: unreached}, err
	}
}

func (s *Server) listBlocked(tenant string, q *appv1.BlockedRequest) future {
	if err := checkAfter(q.GetAfter()); err != nil {
		return failedFuture(err)
	}
	return func(context.Context) (proto.Message, error) {
		found, more := s.cluster.Blocked(tenant, q.GetAfter())
		all := &appv1.BlockedResponse{More: more}
		for _, b := range found {
			all.Users = append(all.Users, &appv1.BlockedResponse_User{
				User:    b.GetUser(),
				UntilMs: uint64(b.GetUntilMs()),
			})
		}
		return all, nil
	}
}

func (s *Server) listChannels(tenant string, q *appv1.ChannelsRequest) future {
	if err := checkAfter(q.GetAfter()); err != nil {
		return failedFuture(err)
	}
	if q.GetPattern() != "" {
		if err := names.CheckPattern(q.GetPattern()); err != nil {
			return failedFuture(newError(400, err.Error()))
		}
	}
	limit := cmp.Or(q.GetLimit(), defaultPage)
	if limit > maxPage {
		return failedFuture(newError(400, fmt.Sprintf(`"limit" is %d; it must be at most %d`, limit, maxPage)))
	}
	return func(ctx context.Context) (proto.Message, error) {
		page, err := s.cluster.Channels(ctx, &clusterv1.ChannelsAsk{
			Tenant:  tenant,
			Pattern: q.GetPattern(),
			After:   q.GetAfter(),
			Limit:   limit,
		})
		if err != nil {
			return nil, err
		}
		all := &appv1.ChannelsResponse{More: page.GetMore()}
		for _, c := range page.GetChannels() {
			all.Channels = append(all.Channels, &appv1.ChannelsResponse_Channel{
				Channel:     c.GetChannel(),
				Subscribers: c.GetSubscribers(),
			})
		}
		return all, nil
	}
}
