package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/peer"
	"hawser/cluster/placement"
	clusterv1 "hawser/proto/cluster/v1"
)

// requestTimeout is the timeout for one request to another node.
const requestTimeout = 5 * time.Second

// errNoLeader is returned by Propose if it cannot reach the leader.
var errNoLeader = errors.New("node: cannot reach the Raft leader")

// Propose sends a command about this node to the leader. Propose may try several nodes, so
// the command must be idempotent.
func (m *Member) Propose(ctx context.Context, command *clusterv1.Command) (*clusterv1.Result, error) {
	tried := map[string]bool{}
	last := error(nil)
	for node := m.firstTarget(); node != ""; node = m.nextTarget(tried) {
		tried[node] = true
		result, leader, err := m.proposeAt(ctx, node, command)
		if err == nil {
			return result, nil
		}
		last = err
		if leader != "" && !tried[leader] {
			if result, _, err = m.proposeAt(ctx, leader, command); err == nil {
				return result, nil
			}
			tried[leader], last = true, err
		}
		if errors.Is(last, ErrRemoved) {
			return nil, last // only the leader returns this error, so there is no point in trying other nodes
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, errors.Join(errNoLeader, last)
}

// firstTarget returns the node that a command should be sent to first. That is the leader,
// if known. Otherwise, it is the local node, provided that the local node is eligible to
// vote.
func (m *Member) firstTarget() string {
	if leader, ok := m.leader.ID(); ok {
		return leader
	}
	if m.Group != nil {
		return m.Self
	}
	return m.nextTarget(nil)
}

// nextTarget returns a node that has not been tried yet, preferring nodes that are eligible
// to vote. It returns "" if all nodes have been tried.
func (m *Member) nextTarget(tried map[string]bool) string {
	for _, eligible := range []bool{true, false} {
		for _, n := range m.View().State.GetNodes() {
			if n.GetVoterEligible() == eligible && n.GetId() != m.Self && !tried[n.GetId()] && n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
				return n.GetId()
			}
		}
	}
	return ""
}

// proposeAt sends a command to one node. If that node is not the leader, proposeAt returns
// the leader's ID, if known.
func (m *Member) proposeAt(ctx context.Context, node string, command *clusterv1.Command) (result *clusterv1.Result, leader string, err error) {
	if node == m.Self {
		if m.Group == nil {
			return nil, "", errNoLeader
		}
		result, err = m.Group.Propose(ctx, command)
		var notLeader *placement.NotLeaderError
		if errors.As(err, &notLeader) {
			leader = notLeader.Leader
		}
		return result, leader, err
	}
	body, err := proto.Marshal(command)
	if err != nil {
		return nil, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result = new(clusterv1.Result)
	leader, err = m.callPeer(ctx, http.MethodPost, node, pathPropose, body, result)
	return result, leader, err
}

// requestRing requests a ring whose modify index is greater than "from". The "wait"
// parameter limits how long the other node waits for such a ring.
func (m *Member) requestRing(ctx context.Context, node string, from uint64, wait time.Duration) (*clusterv1.RingUpdate, error) {
	query := url.Values{"from": {strconv.FormatUint(from, 10)}, "wait": {wait.String()}}
	update := new(clusterv1.RingUpdate)
	_, err := m.callPeer(ctx, http.MethodGet, node, pathRing+"?"+query.Encode(), nil, update)
	return update, err
}

// callPeer sends a request to a node's peer API and decodes the response.
func (m *Member) callPeer(ctx context.Context, method, node, path string, body []byte, into proto.Message) (leader string, err error) {
	answer, err := m.requestPeer(ctx, method, node, path, body)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxPeerBody))
	switch {
	case err != nil:
		return "", err
	case answer.StatusCode == http.StatusGone:
		return "", ErrRemoved
	case answer.StatusCode != http.StatusOK:
		return answer.Header.Get(headerLeader), fmt.Errorf("node: %s responded with %s: %s", node, answer.Status, bytes.TrimSpace(text))
	}
	return "", proto.Unmarshal(text, into)
}

func (m *Member) requestPeer(ctx context.Context, method, node, path string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+node+":0"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set(headerIncarnation, strconv.FormatUint(m.Incarnation(), 10))
	request.Header.Set(headerJoined, strconv.FormatInt(m.joinedMs.Load(), 10))
	return m.peers.Do(request)
}

// dialPeer connects to the peer port of a node. The host part of the address is the node's
// ID.
func (m *Member) dialPeer(ctx context.Context, layer *peer.Layer, address string) (net.Conn, error) {
	node, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addr := m.View().Node(node).GetPeerAddr()
	if addr == "" {
		m.mu.Lock()
		addr = m.hints[node]
		m.mu.Unlock()
	}
	if addr == "" {
		return nil, fmt.Errorf("node: the peer address of node %s is unknown; run hawser node ls to list the cluster's nodes", node)
	}
	return layer.DialContext(ctx, node, addr)
}

// hintPeer records a node's peer address, which is used until the ring provides an address
// for that node.
func (m *Member) hintPeer(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hints[node] = addr
}
