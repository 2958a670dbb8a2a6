package embedded

import (
	"context"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/ticks"
)

// A role is the leadership of one Raft group, which this server can hand over.
type role struct {
	group     server.RaftNode
	successor string   // the peer ID of the next leader, or "" if NATS may choose it
	subjects  []string // an example for each subject filter of the group's stream
}

// listRoles returns this server's leader roles. It omits a role that only the avoided servers could take.
func (e *Server) listRoles(avoided []string) (roles []role, err error) {
	if e == nil || !e.clustered || e.store == nil || !e.running.Load() || e.IsSole() {
		return nil, nil
	}
	groups := raftGroups(e.server)
	add := func(name string, filters []string) {
		if group := groups[name]; group != nil && group.Leader() {
			if successor, found := chooseLeader(name, group, avoided); found {
				roles = append(roles, role{group, successor, exampleSubjects(filters)})
			}
		}
	}
	local, err := e.localStreams()
	for _, s := range local {
		if s.Config.Replicas > 1 && s.Cluster != nil {
			add(s.Cluster.RaftGroup, s.Config.Subjects)
		}
	}
	add(metaGroup, nil)
	return roles, err
}

// chooseLeader returns a member of the group that is not avoided, and prefers one that is up to date.
func chooseLeader(name string, group server.RaftNode, avoided []string) (peer string, found bool) {
	if len(avoided) == 0 {
		return "", true
	}
	var able, current []string
	for _, p := range group.Peers() {
		if p.ID == group.ID() || slices.ContainsFunc(avoided, func(node string) bool { return PeerID(node) == p.ID }) {
			continue
		}
		if able = append(able, p.ID); p.Current {
			current = append(current, p.ID)
		}
	}
	if len(current) > 0 {
		able = current
	}
	return chooseCandidate(name, able), len(able) > 0
}

// exampleSubjects returns a subject that matches each filter.
func exampleSubjects(filters []string) (subjects []string) {
	wildcards := strings.NewReplacer("*", "_", ">", "_")
	for _, filter := range filters {
		subjects = append(subjects, wildcards.Replace(filter))
	}
	return subjects
}

// StepDown hands the leadership of JetStream and of every replicated stream to other servers than the avoided ones.
// It waits until they have taken over or ctx is done.
func (e *Server) StepDown(ctx context.Context, avoided ...string) error {
	roles, err := e.listRoles(avoided)
	if err != nil {
		return err
	}
	for _, r := range roles {
		_ = r.group.StepDown(r.successor) // fails only if the server has just lost the role
	}
	return ticks.Await(ctx, pausePoll, func() bool {
		return !slices.ContainsFunc(roles, func(r role) bool {
			leader := r.group.GroupLeader()
			return r.group.State() != server.Closed && (leader == "" || leader == r.group.ID())
		})
	})
}

// IsLeading reports whether this server has a leader role that StepDown would hand over.
func (e *Server) IsLeading(avoided ...string) bool {
	roles, _ := e.listRoles(avoided) // StepDown reports the error
	return len(roles) > 0
}

// LedSubjects returns an example for each subject filter of the streams that StepDown would hand over.
func (e *Server) LedSubjects(avoided ...string) (subjects []string) {
	roles, _ := e.listRoles(avoided) // StepDown reports the error
	for _, r := range roles {
		subjects = append(subjects, r.subjects...)
	}
	return subjects
}
