package api

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
)

// purge deletes the history or the state of a channel. The channel needs no rule, because the
// stream of a removed rule keeps its data.
func (s *Server) purge(tenant string, q *appv1.PurgeRequest) future {
	_, err := s.access.Load().rule(tenant, q.GetChannel())
	lacksRule := errors.Is(err, errUnknownChannel)
	if err != nil && !lacksRule {
		return failedFuture(err)
	}
	return func(ctx context.Context) (proto.Message, error) {
		purge := s.broker.Purge
		if AttemptOf(ctx).CopiesOnly {
			purge = s.broker.PurgeCopies
		}
		err := purge(ctx, tenant, q.GetChannel())
		if lacksRule && statusOf(err).GetCode() == 404 {
			err = errUnknownChannel
		}
		return &appv1.PurgeResponse{}, err
	}
}
