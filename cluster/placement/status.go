package placement

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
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

// serveStatus writes this member's status, and writes it again for each byte that follows within greetTimeout.
func (s *streams) serveStatus(conn net.Conn) {
	defer conn.Close()
	for err := error(nil); err == nil; _, err = conn.Read(make([]byte, 1)) {
		line, _ := json.Marshal(s.status()) // a status can always be encoded
		if conn.SetDeadline(time.Now().Add(greetTimeout)) != nil || writeAll(conn, append(line, '\n')) != nil {
			return // the requesting node detects an incomplete response
		}
	}
}

// readStatusLine reuses the connection of the previous request, because a TLS handshake costs much more than a request.
// The other node closes that connection if it is idle.
func (s *streams) readStatusLine(ctx context.Context, id string, timeout time.Duration) (line []byte, err error) {
	if kept, found := s.statusConns.LoadAndDelete(id); found {
		line, err = s.exchangeStatus(ctx, id, kept.(net.Conn), []byte{kindStatus}, timeout)
		if err == nil || errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil {
			return line, err
		}
	}
	conn, err := s.dial(id, kindStatus, timeout)
	if err != nil {
		return nil, err
	}
	return s.exchangeStatus(ctx, id, conn, nil, timeout)
}

// exchangeStatus takes ownership of the connection.
func (s *streams) exchangeStatus(ctx context.Context, id string, conn net.Conn, request []byte, timeout time.Duration) (line []byte, err error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err = conn.SetDeadline(time.Now().Add(timeout)); err == nil && request != nil {
		err = writeAll(conn, request)
	}
	if err == nil {
		line, err = bufio.NewReaderSize(conn, maxStatusBytes).ReadSlice('\n')
	}
	isKept := stop() && err == nil
	if isKept {
		_, hasOther := s.statusConns.LoadOrStore(id, conn)
		isKept = !hasOther
	}
	if !isKept {
		_ = conn.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("placement: status of %s: %w", id, err)
	}
	return line, nil
}

// requestStatus fetches the status of a node. It gives up when the timeout expires or ctx
// is done.
func (s *streams) requestStatus(ctx context.Context, id string, timeout time.Duration) (status, error) {
	line, err := s.readStatusLine(ctx, id, timeout)
	if err != nil {
		return status{}, err
	}
	var answer status
	if err := json.Unmarshal(line, &answer); err != nil {
		return status{}, fmt.Errorf("placement: status of %s: %w", id, err)
	}
	if answer.Node != id {
		s.dropStatusConns(func(other string) bool { return other == id })
		return status{}, fmt.Errorf("placement: node %s responded at the address of node %s; two nodes have the same address", answer.Node, id)
	}
	return answer, nil
}

// dropStatusConns closes the kept connections to the selected nodes.
func (s *streams) dropStatusConns(selects func(id string) bool) {
	for id := range s.statusConns.Range {
		if !selects(id.(string)) {
			continue
		}
		if conn, found := s.statusConns.LoadAndDelete(id); found {
			_ = conn.(net.Conn).Close()
		}
	}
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
	g.streams.dropStatusConns(func(id string) bool { return !slices.Contains(ids, id) })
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
