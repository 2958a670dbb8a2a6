package api

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const lockoutWarning = `the user's tokens have no "iat" claim, so they are all rejected from now on; ` +
	`sign "iat", or have an operator run "hawser token lift-demand"`

type tokenCutoffKey struct{}

// tokenCutoff returns the time before which a call revokes tokens. It is the start of the next
// second, because iat cannot show whether a token of the current second was issued before the call.
func tokenCutoff(ctx context.Context) time.Time {
	if at := AttemptOf(ctx).Cutoff; !at.IsZero() {
		return at
	}
	if at, ok := ctx.Value(tokenCutoffKey{}).(time.Time); ok {
		return at
	}
	return time.Unix(time.Now().Unix()+1, 0)
}

// shareTokenCutoff gives the remaining commands of a batch the same cutoff, so that only one waits for it.
func shareTokenCutoff(ctx context.Context) context.Context {
	if ctx.Value(tokenCutoffKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, tokenCutoffKey{}, tokenCutoff(ctx))
}

// demandToken revokes the tokens of a user. It fails if any node or region may still accept them,
// except that a Command reports the regions in its response.
func (s *Server) demandToken(tenant string, q *appv1.RefreshRequest) future {
	if q.GetUser() == "" || q.GetExpiresMs() != 0 || q.GetClaims() != nil {
		return failedFuture(newError(400,
			`"new_token" requires "user", and cannot be combined with "expires_ms" or "claims"`))
	}
	return func(ctx context.Context) (proto.Message, error) {
		cutoff := tokenCutoff(ctx)
		if !ticks.Sleep(ctx, time.Until(cutoff)) { // otherwise the clients' new tokens would be rejected too
			return nil, newError(503, "the call ended before the tokens were revoked; retry the request")
		}
		done, err := s.cluster.Change(ctx, &clusterv1.ChangeAsk{
			Tenant:         tenant,
			User:           q.GetUser(),
			RevokeTokensMs: cutoff.UnixMilli(),
			Refresh:        true,
			ExpiresMs:      1,
		})
		if refusals := done.GetRefusals(); len(refusals) > 0 {
			return nil, newError(refusals[0].GetCode(), refusals[0].GetMessage())
		}
		response := &appv1.RefreshResponse{Sessions: done.GetSessions()}
		if done.GetTokensLackIat() {
			response.Warning = new(lockoutWarning)
		}
		response.Unreached, err = splitUnreached(err)
		if regions := response.Unreached.GetRegions(); len(regions) > 0 && !isCommand(ctx) {
			err = newError(503, "these regions may still accept the old tokens, "+
				"because they are unreachable or run an older release: "+strings.Join(regions, ", "))
		}
		if err != nil && response.Warning != nil {
			err = newError(statusOf(err).GetCode(), statusOf(err).GetMessage()+"; in addition, "+lockoutWarning)
		}
		return response, err
	}
}
