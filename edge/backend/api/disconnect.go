package api

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/apilimits"
)

const (
	// defaultRawCloseCode tells a client not to reconnect (RFC 6455 §7.4.1).
	defaultRawCloseCode = 1008
	// explainTimeout keeps an unresponsive node from using up the time for the disconnect itself.
	explainTimeout = time.Second
)

// Disconnector is an optional interface of a Cluster whose sessions can also be in other regions.
// If the Cluster implements it, the disconnect method calls Disconnect instead of EndSessions.
type Disconnector interface {
	Disconnect(ctx context.Context, tenant, user, session string) (sessions int, err error)
}

// AbsentNodes is an optional interface of a Cluster that has sessions on nodes that Sessions does not query.
type AbsentNodes interface {
	// HasAbsentNodes reports whether there is such a node.
	HasAbsentNodes() bool
	// EndAbsentSessions ends the remaining sessions of a user, each as soon as its node learns of the call. It
	// returns the number of those that have ended at once.
	EndAbsentSessions(ctx context.Context, tenant, user string) (sessions int, err error)
}

// RemovalLister is an optional interface of a Cluster whose sessions finish their writes after they have disconnected.
type RemovalLister interface {
	// SessionsForRemoval is like Cluster.Sessions, but includes those sessions.
	SessionsForRemoval(ctx context.Context, tenant, user, after string) (*appv1.SessionsResponse, error)
}

func (s *Server) disconnect(tenant string, q *appv1.DisconnectRequest) future {
	if err := checkTarget(q); err != nil {
		return failedFuture(err)
	}
	if err := apilimits.CheckCloseCode(q.GetCode()); err != nil {
		return failedFuture(newError(400, err.Error()))
	}
	return func(ctx context.Context) (_ proto.Message, err error) {
		s.explainClose(ctx, tenant, q)
		var sessions int
		if d, ok := s.cluster.(Disconnector); ok {
			sessions, err = d.Disconnect(ctx, tenant, q.GetUser(), q.GetSession())
		} else {
			sessions, err = EndSessions(ctx, s.cluster, tenant, q.GetUser(), q.GetSession())
		}
		unreached, err := reportUnreached(ctx, err)
		return &appv1.DisconnectResponse{Sessions: uint32(sessions), Unreached: unreached}, err
	}
}

// explainClose passes the request's code and reason to the raw connections that it is about to close.
func (s *Server) explainClose(ctx context.Context, tenant string, q *appv1.DisconnectRequest) {
	if q.GetCode() == 0 && q.GetReason() == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	// The disconnect must happen even if a node misses the code, and reports such a node itself.
	_, _ = s.cluster.Change(ctx, &clusterv1.ChangeAsk{
		Tenant:       tenant,
		User:         q.GetUser(),
		Session:      q.GetSession(),
		RawCloseCode: cmp.Or(q.GetCode(), defaultRawCloseCode),
		CloseReason:  apilimits.ClipCloseReason(q.GetReason()),
	})
}

// EndSessions ends one session, or all sessions of a user. It returns the number of
// ended sessions, even if it also returns an error.
func EndSessions(ctx context.Context, c Cluster, tenant, user, session string) (sessions int, err error) {
	c.InvalidateApprovals(ctx, tenant, user, session) // must precede Kick, because a client may reconnect immediately
	if session != "" {
		had, err := c.Kick(ctx, tenant, session)
		if had {
			sessions = 1
		}
		return sessions, err
	}
	absent, mayBeAbsent := c.(AbsentNodes)
	wasAbsent := mayBeAbsent && absent.HasAbsentNodes() // a node may leave or return while the sessions are listed
	list := c.Sessions
	if l, ok := c.(RemovalLister); ok {
		list = l.SessionsForRemoval
	}
	for after, more := "", true; more; {
		page, err := list(ctx, tenant, user, after)
		if err != nil && mayBeAbsent { // a silent node must not keep the user connected to the other nodes
			remaining, _ := absent.EndAbsentSessions(ctx, tenant, user) // the call has failed already
			sessions += remaining
		}
		if err != nil {
			return sessions, err
		}
		listed := page.GetSessions()
		ended, err := kickAll(ctx, c, tenant, listed)
		if sessions += ended; err != nil {
			return sessions, err
		}
		if more = page.GetMore(); len(listed) > 0 {
			after = listed[len(listed)-1].GetSession()
		}
	}
	if wasAbsent || mayBeAbsent && absent.HasAbsentNodes() {
		remaining, err := absent.EndAbsentSessions(ctx, tenant, user)
		return sessions + remaining, err
	}
	return sessions, nil
}

// Every node writes each kick to its disk, and concurrent kicks share that write. A node runs only a limited number
// of changes at once, so the kicks of a user with at most minKickRun sessions are not concurrent.
const minKickRun, maxKickRuns = 4, 16

// kickAll ends sessions in concurrent runs. It returns how many were connected, and the first error.
func kickAll(
	ctx context.Context,
	c Cluster,
	tenant string,
	listed []*appv1.SessionsResponse_Session,
) (sessions int, err error) {
	var mu sync.Mutex // guards the results
	var runs sync.WaitGroup
	for run := range slices.Chunk(listed, max(minKickRun, (len(listed)+maxKickRuns-1)/maxKickRuns)) {
		runs.Go(func() {
			ended, failure := kickInTurn(ctx, c, tenant, run)
			mu.Lock()
			defer mu.Unlock()
			sessions, err = sessions+ended, cmp.Or(err, failure)
		})
	}
	runs.Wait()
	return sessions, err
}

// kickInTurn ends one session after another until that fails. It returns how many were connected.
func kickInTurn(
	ctx context.Context,
	c Cluster,
	tenant string,
	listed []*appv1.SessionsResponse_Session,
) (sessions int, err error) {
	for _, s := range listed {
		if ctx.Err() != nil {
			return sessions, errTimeout
		}
		had, err := c.Kick(ctx, tenant, s.GetSession())
		if had {
			sessions++
		}
		if err != nil {
			return sessions, err
		}
	}
	return sessions, nil
}
