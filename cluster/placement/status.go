package placement

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"time"

	"hawser/cluster/ring"
)

// maxStatusBytes limits the size of a status response.
const maxStatusBytes = 4096

// status is a member's response to a status request, encoded as one line of JSON. It is
// used during bootstrap, by autopilot, and for the first election.
type status struct {
	Node        string `json:"node"`
	Cluster     string `json:"cluster,omitempty"` // cluster ID; "" if unknown
	Named       bool   `json:"named,omitempty"`   // the member has stored a cluster ID, so the cluster exists
	Birth       uint64 `json:"birth,omitempty"`   // hash of the member's list of initial voters; 0 if it has no such list
	Term        uint64 `json:"term"`              // the member's current Raft term
	LastIndex   uint64 `json:"last_index"`        // last index in the member's log
	LastContact int64  `json:"last_contact_ms"`   // milliseconds since contact with the leader; 0 on the leader, -1 if there was no contact
	Leader      string `json:"leader,omitempty"`  // the leader that the member follows
	CommandSet  uint32 `json:"command_set"`       // highest command set that the member supports
}

// serveStatus writes this member's status and closes the connection.
func (s *streams) serveStatus(conn net.Conn) {
	defer conn.Close()
	line, err := json.Marshal(s.status())
	if err != nil {
		s.log.Error("cannot encode the Raft status response", "err", err)
		return
	}
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return
	}
	_ = writeAll(conn, append(line, '\n')) // ignore the error, because the requesting node detects an incomplete response
}

// requestStatus fetches the status of a node. It gives up when the timeout expires or ctx
// is done.
func (s *streams) requestStatus(ctx context.Context, id string, timeout time.Duration) (status, error) {
	conn, err := s.dial(id, kindStatus, timeout)
	if err != nil {
		return status{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return status{}, fmt.Errorf("placement: request status of %s: %w", id, err)
	}
	line, err := bufio.NewReaderSize(conn, maxStatusBytes).ReadSlice('\n')
	if err != nil {
		return status{}, fmt.Errorf("placement: status of %s: %w", id, err)
	}
	var answer status
	if err := json.Unmarshal(line, &answer); err != nil {
		return status{}, fmt.Errorf("placement: status of %s: %w", id, err)
	}
	if answer.Node != id {
		return status{}, fmt.Errorf("placement: node %s responded at the address of node %s; two nodes have the same address", answer.Node, id)
	}
	return answer, nil
}

// status returns this member's status.
func (g *Group) status() status {
	leader, _ := g.Leader()
	contact := int64(-1)
	if age := g.lastContact(); age >= 0 {
		contact = age.Milliseconds()
	}
	return status{
		Node: g.cfg.NodeID, Cluster: g.clusterID(), Named: g.hasClusterID.Load(), Birth: g.bootstrapDigest.Load(), Term: g.raft.CurrentTerm(),
		LastIndex: g.raft.LastIndex(), LastContact: contact, Leader: leader, CommandSet: ring.CommandSet,
	}
}

// requestStatuses fetches the status of several nodes concurrently. Nodes that do not
// respond in time are omitted from the result.
func (g *Group) requestStatuses(ctx context.Context, ids []string, timeout time.Duration) map[string]status {
	var asking sync.WaitGroup
	var mu sync.Mutex
	answers := make(map[string]status, len(ids))
	for _, id := range ids {
		asking.Go(func() {
			answer, err := g.streams.requestStatus(ctx, id, timeout)
			if err != nil {
				g.log.Debug("Raft status request failed", "member", id, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers[id] = answer
		})
	}
	asking.Wait()
	return answers
}
