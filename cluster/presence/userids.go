package presence

import (
	"context"
	"fmt"
	"slices"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/status"
)

const (
	// maxUserIDs limits the result of UserIDs, because the owner sorts the IDs for each page.
	maxUserIDs = 50_000
	// userPageBytes limits a page of user IDs. Each ID is counted with userOverheadBytes.
	userPageBytes     = 256 << 10
	userOverheadBytes = 8
)

var errTooManyUsers = fmt.Errorf("presence: %w",
	status.Error{
		Code:    status.BadRequest,
		Message: fmt.Sprintf("the channel has more than %d users, so they cannot be listed", maxUserIDs),
	})

// UserIDs returns the sorted IDs of all users in a channel, without the limit that Members and
// Users have. It omits anonymous sessions. It blocks, so it must not be called by the Sink.
func (s *Service) UserIDs(ctx context.Context, tenant, channel string) (ids []string, err error) {
	type page struct {
		members   []*clientv1.Member
		remaining int
		err       error
	}
	for after, pages := "", make(chan page, 1); ; after = ids[len(ids)-1] {
		s.addRequest(&membersRequest{key: key{tenant: tenant, channel: channel}, afterUser: new(after),
			isCurrent: after == "",
			done:      func(members []*clientv1.Member, total, _ int, err error) { pages <- page{members, total, err} }})
		var p page
		select {
		case p = <-pages:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		switch {
		case p.err != nil:
			return nil, p.err
		case len(ids)+p.remaining > maxUserIDs:
			return nil, errTooManyUsers
		}
		for _, m := range p.members {
			ids = append(ids, m.GetUser())
		}
		if len(p.members) == 0 || len(p.members) >= p.remaining {
			return ids, nil
		}
	}
}

// answerRequest returns the response to a request for a channel that this node owns. If afterUser
// is not nil, the list is a page of the users that follow it, and the total counts those users.
func (r *registry) answerRequest(k key, afterUser *string, countOnly bool) (answer memberList, ok bool) {
	if countOnly {
		return r.listMembers(k, 0)
	}
	if afterUser == nil {
		return r.listMembers(k, maxMembers)
	}
	ro := r.rolls[k]
	if ok = r.hasOwnedSinceSettled(k); !ok || ro == nil {
		return answer, ok
	}
	if n := ro.distinctUsers() - int(ro.users[""]); n > maxUserIDs {
		return memberList{total: n}, true
	}
	var ids []string
	for _, p := range ro.members {
		if id := p.user(); id > *afterUser {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	answer.total, answer.users = len(ids), len(ids)
	for bytes := 0; len(ids) > 0 && bytes < userPageBytes; ids = ids[1:] {
		answer.list = append(answer.list, &clusterv1.RollMember{User: ids[0]})
		bytes += len(ids[0]) + userOverheadBytes
	}
	return answer, true
}
