package membership

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/direct"
	"hawser/cluster/peer"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// The peer API uses HTTP/1.1 with protobuf bodies on the peer port. Nodes are authenticated
// by their certificates, so requests do not include a token.
//
//	POST /propose          submits a Command about the calling node and returns a Result
//	GET /ring?from=&wait=  returns a RingUpdate as soon as the ring is newer than "from"
//	GET /hears             reports whether this node can reach the caller over NATS
//	GET /report            probes the other nodes, and returns an api.NodeReport as JSON
//
// Other components add routes with Member.HandleCalls.
const (
	pathPropose = "/propose"
	pathRing    = "/ring"
	pathHears   = "/hears"
	pathReport  = "/report"

	headerLeader      = "Hawser-Leader"      // in a 421 response: the leader, if known
	headerIncarnation = "Hawser-Incarnation" // in a request: the calling node's incarnation number
	headerJoined      = "Hawser-Joined"      // in a request: when the calling node joined (see joinTime)

	maxPeerBody = 8 << 20 // in bytes; the state of a 10,000-node cluster takes 3 MB
	maxRingWait = 30 * time.Second
)

// peerNode is the context key for the ID of the calling node.
type peerNode struct{}

// openPeerAPI starts the peer API server and creates the client for the peer APIs of other
// nodes.
func (m *Member) openPeerAPI() {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+pathPropose, m.servePropose)
	mux.HandleFunc("GET "+pathRing, m.serveRing)
	mux.HandleFunc("GET "+pathHears, m.serveHears)
	mux.HandleFunc("GET "+pathReport, m.serveReport)
	m.probes.turn = make(chan struct{}, 1)
	m.server = &http.Server{
		Handler: mux, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute,
		ErrorLog: slog.NewLogLogger(m.log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if p, ok := c.(*peer.Conn); ok {
				return context.WithValue(ctx, peerNode{}, p.PeerNode())
			}
			return ctx
		},
	}
	layer := m.Port.Layer(peer.Admin)
	transport := direct.Transport(func(ctx context.Context, _, address string) (net.Conn, error) {
		return m.dialPeer(ctx, layer, address)
	})
	transport.IdleConnTimeout, transport.ResponseHeaderTimeout = time.Minute, maxRingWait+5*time.Second
	m.peers = &http.Client{Transport: transport}
	m.serving.Go(func() { _ = m.server.Serve(layer) }) // runs until Close
}

func callingNode(r *http.Request) string {
	node, _ := r.Context().Value(peerNode{}).(string)
	return node
}

// servePropose proposes a command on behalf of the calling node. The command must concern
// only that node.
func (m *Member) servePropose(w http.ResponseWriter, r *http.Request) {
	node := callingNode(r)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPeerBody))
	command := new(clusterv1.Command)
	if err != nil || proto.Unmarshal(body, command) != nil {
		http.Error(w, "the request body must be a protobuf Command", http.StatusBadRequest)
		return
	}
	if !mayPropose(command, node) {
		http.Error(w, "a node may only submit commands that apply to itself", http.StatusForbidden)
		return
	}
	if command.GetRegisterNode() == nil && isStaleIncarnation(m.View().Node(node), r.Header.Get(headerIncarnation)) {
		http.Error(w, "the request is from an earlier run of the node", http.StatusConflict)
		return
	}
	command.Actor = "node:" + node
	if m.Group == nil {
		http.Error(w, "this node is not a voter", http.StatusMisdirectedRequest)
		return
	}
	result, err := m.proposeForPeer(r.Context(), command, r.Header.Get(headerJoined))
	var notLeader *placement.NotLeaderError
	switch {
	case err == nil:
		writeProto(w, result)
	case errors.Is(err, ErrRemoved):
		http.Error(w, err.Error(), http.StatusGone)
	case errors.As(err, &notLeader):
		w.Header().Set(headerLeader, notLeader.Leader)
		http.Error(w, err.Error(), http.StatusMisdirectedRequest)
	default: // the caller can safely retry the command
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// proposeForPeer proposes another node's command. It refuses the registration of a removed or outdated node.
// The "joined" parameter is the value of headerJoined.
func (m *Member) proposeForPeer(ctx context.Context, command *clusterv1.Command, joined string) (*clusterv1.Result, error) {
	if command.GetRegisterNode() == nil {
		return m.Group.Propose(ctx, command)
	}
	end, err := m.Group.BeginRegistration(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	record := command.GetRegisterNode().GetNode()
	if err := m.checkNotRemoved(ctx, record, joined); err != nil {
		return nil, err
	}
	if ring.IsOutdated(record) {
		return m.refuseOutdated(ctx, record, command.GetActor()), nil
	}
	return m.Group.Propose(ctx, command)
}

// isStaleIncarnation reports whether the ring contains a later incarnation of the calling
// node. A network partition can delay a request indefinitely, and such a request must not
// affect the node's next incarnation.
func isStaleIncarnation(record *clusterv1.Node, incarnation string) bool {
	start, err := strconv.ParseUint(incarnation, 10, 64)
	return err == nil && start < record.GetIncarnation()
}

// checkNotRemoved returns ErrRemoved if a registering node has been removed and must join again. A
// node counts as removed if another machine has taken its ID. It also counts as removed if
// it is missing from both the ring and the Raft configuration. Only the leader can tell, so
// any other node returns the error of its read.
func (m *Member) checkNotRemoved(ctx context.Context, asked *clusterv1.Node, joined string) error {
	node := asked.GetId()
	view, _, err := m.Group.Read(ctx, placement.Linearizable)
	if err != nil {
		return err
	}
	if record := view.Node(node); record != nil {
		joinedMs, err := strconv.ParseInt(joined, 10, 64)
		if err == nil && isSuccessor(startOf(record), joinedMs, asked.GetPeerAddr()) {
			return ErrRemoved
		}
		return nil
	}
	servers, _, err := m.Group.Servers()
	if err == nil && !slices.ContainsFunc(servers, func(s placement.Server) bool { return s.ID == node }) {
		return ErrRemoved
	}
	return err
}

// serveRing responds with the ring. If the caller already has the current ring and has set
// the "wait" parameter, serveRing first waits for a newer ring.
func (m *Member) serveRing(w http.ResponseWriter, r *http.Request) {
	from, err := strconv.ParseUint(cmp.Or(r.FormValue("from"), "0"), 10, 64)
	wait, waitErr := time.ParseDuration(cmp.Or(r.FormValue("wait"), "0s"))
	if err != nil || waitErr != nil {
		http.Error(w, "invalid query: expected from=<modify_index> and wait=<duration>", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), min(wait, maxRingWait))
	defer cancel()
	_, _ = m.Follower.Wait(ctx, from) // on timeout, respond with the current ring
	writeProto(w, m.Follower.Update(from))
}

func writeProto(w http.ResponseWriter, m proto.Message) {
	b, err := proto.Marshal(m)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
	_, _ = w.Write(b) // if the write fails, the requesting node retries
}
