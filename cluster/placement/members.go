package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Server is a member of the Raft configuration.
type Server struct {
	ID    string `json:"id"`
	Addr  string `json:"addr"` // host:port of the server's peer port; "" if unknown
	Voter bool   `json:"voter"`
}

// Servers returns the members of the latest Raft configuration, sorted by ID. That
// configuration may not be committed yet. To make a membership change conditional on this
// configuration, pass the returned index as the change's prevIndex.
func (g *Group) Servers() (servers []Server, index uint64, err error) {
	for {
		if index, err = g.membersIndex(); err != nil {
			return nil, 0, err
		}
		servers = g.servers()
		// If the configuration changed between the two reads, the index is stale and would
		// cause a spurious conflict. In that case, repeat both reads.
		if after, err := g.membersIndex(); err != nil || after == index {
			return servers, index, err
		}
	}
}

// membersIndex returns the log index of the newest configuration. If that entry has been
// compacted, the index comes from the newest snapshot.
func (g *Group) membersIndex() (uint64, error) {
	index, err := g.store.membersIndex()
	if err != nil || index > 0 {
		return index, err
	}
	list, err := g.snaps.List()
	if err != nil {
		return 0, fmt.Errorf("placement: read the Raft configuration: %w", err)
	}
	if len(list) == 0 {
		return 0, nil
	}
	return list[0].ConfigurationIndex, nil
}

// IsVoter reports whether this node is a voter in the latest Raft configuration.
func (g *Group) IsVoter() bool {
	return slices.ContainsFunc(g.servers(), func(s Server) bool { return s.ID == g.cfg.NodeID && s.Voter })
}

// IsReserve reports whether this node is neither a voter nor one of the first Autopilot.Standbys standbys in
// ID order. A reserve node does not run the failure detector.
func (g *Group) IsReserve() bool {
	ahead := 0
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		switch id := string(s.ID); {
		case s.Suffrage == raft.Voter && id == g.cfg.NodeID:
			return false
		case s.Suffrage != raft.Voter && id < g.cfg.NodeID:
			ahead++
		}
	}
	return ahead >= g.cfg.Autopilot.Standbys
}

func (g *Group) servers() (servers []Server) {
	// The configuration is read from memory, so this never fails.
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		server := Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter}
		if addrs, err := g.resolveAddrs(server.ID); err == nil {
			server.Addr = addrs[0]
		}
		servers = append(servers, server)
	}
	slices.SortFunc(servers, func(a, b Server) int { return strings.Compare(a.ID, b.ID) })
	return servers
}

// VoterIDs returns the IDs of the voters in the latest Raft configuration. Unlike Servers, it never waits for the disk.
func (g *Group) VoterIDs() (ids []string) {
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// AddVoter adds a node as a voter or promotes an existing member. addr is the node's peer
// address. It may be empty if the node's record contains the address.
//
// prevIndex is the index that Servers returned, or 0 for an unconditional change. If
// prevIndex is stale, AddVoter returns ErrConflict. AddVoter can also fail with any error
// that Propose returns. After ErrUnknownOutcome, call Servers to see whether the change was
// applied.
func (g *Group) AddVoter(ctx context.Context, id, addr string, prevIndex uint64) error {
	return g.addServer(ctx, id, addr, func(enqueue time.Duration) raft.Future {
		return g.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), prevIndex, enqueue)
	})
}

// AddNonvoter adds a node that replicates the log without voting. An existing voter remains
// a voter. The arguments and errors are the same as for AddVoter.
func (g *Group) AddNonvoter(ctx context.Context, id, addr string, prevIndex uint64) error {
	return g.addServer(ctx, id, addr, func(enqueue time.Duration) raft.Future {
		return g.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), prevIndex, enqueue)
	})
}

// Demote turns a voter into a non-voting member. prevIndex and the errors are the same as
// for AddVoter.
func (g *Group) Demote(ctx context.Context, id string, prevIndex uint64) error {
	return g.changeMembers(ctx, "demote", id, func(enqueue time.Duration) raft.Future {
		return g.raft.DemoteVoter(raft.ServerID(id), prevIndex, enqueue)
	})
}

// Remove removes a member from the Raft configuration. If the node is still running, it
// keeps its log but no longer votes. A leader that removes itself stays the leader until
// the change is committed. prevIndex and the errors are the same as for AddVoter.
func (g *Group) Remove(ctx context.Context, id string, prevIndex uint64) error {
	return g.changeMembers(ctx, "remove", id, func(enqueue time.Duration) raft.Future {
		return g.raft.RemoveServer(raft.ServerID(id), prevIndex, enqueue)
	})
}

// addServer checks that the new member has a known address before adding it.
func (g *Group) addServer(ctx context.Context, id, addr string, submit func(time.Duration) raft.Future) error {
	if err := checkID("member ID", id); err != nil {
		return err
	}
	if addr != "" {
		if err := checkAddr(id, addr); err != nil {
			return err
		}
		g.AddHint(id, addr)
	}
	if _, err := g.resolveAddrs(id); err != nil {
		return err
	}
	return g.changeMembers(ctx, "add", id, submit)
}

// changeMembers submits a configuration change and waits until it is committed.
func (g *Group) changeMembers(ctx context.Context, what, id string, submit func(time.Duration) raft.Future) error {
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return err
	}
	defer end()
	if err := g.translateError(g.awaitFuture(ctx, submit)); err != nil {
		return err
	}
	g.log.Info("Raft membership changed", "change", what, "member", id)
	return nil
}

// TransferLeadership transfers leadership to the voter with the given ID. If the ID is
// empty, the most up-to-date voter is chosen. TransferLeadership returns once that voter
// has been asked to start an election. It can fail with any error that Propose returns.
// During the transfer, commands fail with ErrNoLeader.
func (g *Group) TransferLeadership(ctx context.Context, to string) error {
	if !g.IsLeader() {
		return g.notLeader()
	}
	if to == g.cfg.NodeID {
		return nil
	}
	if err := g.checkTarget(to); err != nil {
		return err
	}
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = g.awaitFuture(ctx, func(time.Duration) raft.Future {
		if to == "" {
			return g.raft.LeadershipTransfer()
		}
		return g.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to))
	})
	if err != nil {
		return fmt.Errorf("placement: transfer leadership to %q: %w", to, g.translateError(err))
	}
	return nil
}

func (g *Group) checkTarget(to string) error {
	if to == "" {
		return nil
	}
	if !slices.ContainsFunc(g.servers(), func(s Server) bool { return s.ID == to && s.Voter }) {
		return fmt.Errorf("placement: cannot transfer leadership to %q: the node is not a voter", to)
	}
	return nil
}
