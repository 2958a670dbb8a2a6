package membership

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// hello is the response to GET /v1/hello on the admin endpoint. The route is available even
// before the node belongs to a cluster. Bootstrapping nodes use the route to find each
// other, and joining nodes use it to look up their earlier incarnations.
type hello struct {
	Node     string `json:"node"`
	PeerAddr string `json:"peer_addr"`
	Cluster  string `json:"cluster_id,omitempty"` // empty if the node does not belong to a cluster yet
	Expect   int    `json:"bootstrap_expect"`
	// NATSRoute is the route address of the embedded NATS server. It is empty if the node
	// does not run an embedded server.
	NATSRoute string `json:"nats_route,omitempty"`
	// HasJetStream is true if the node's embedded server belongs to a JetStream cluster that
	// has a leader.
	HasJetStream bool `json:"has_jetstream,omitempty"`
	// Term and ModifyIndex identify the ring that the You field was read from.
	Term        uint64 `json:"term"`
	ModifyIndex uint64 `json:"modify_index"`
	// HasSettings is true if the cluster has ever stored settings.
	HasSettings bool `json:"has_settings,omitempty"`
	// Cores lists the core nodes, starting with the one that the requesting node should use. It is empty
	// if the ring lists a member, usually a stopped one, whose release had no core nodes.
	Cores []helloCore `json:"cores,omitempty"`
	// HasCore is true if the cluster already has a set number of core nodes.
	HasCore bool `json:"has_core,omitempty"`
	// JoinsAsClient is true if the requesting node should not run a NATS server.
	JoinsAsClient bool `json:"joins_as_client,omitempty"`
	// IsForming is true while some of the nodes that created the cluster together are not in the ring yet.
	IsForming bool `json:"is_forming,omitempty"`
	// You describes the node named in the "node" query parameter. It is nil if that node is
	// not in the ring.
	You *earlierStart `json:"you,omitempty"`
}

// helloCore describes a core node.
type helloCore struct {
	Node      string `json:"node"`
	PeerAddr  string `json:"peer_addr"`
	NATSRoute string `json:"nats_route"`
}

// earlierStart describes an earlier incarnation of a node, as recorded by the cluster.
type earlierStart struct {
	Incarnation uint64 `json:"incarnation"`
	PeerAddr    string `json:"peer_addr"`
	Gone        bool   `json:"gone"`                // the node is down or has left the cluster
	JoinedMs    int64  `json:"joined_ms,omitempty"` // when the node joined
}

// startOf converts a node record to an earlierStart. It returns nil if record is nil.
func startOf(record *clusterv1.Node) *earlierStart {
	if record == nil {
		return nil
	}
	return &earlierStart{
		Incarnation: record.GetIncarnation(),
		PeerAddr:    record.GetPeerAddr(),
		Gone:        HasGone(record),
		JoinedMs:    record.GetJoinedMs(),
	}
}

// ServeHello handles GET /v1/hello.
func (m *Member) ServeHello(w http.ResponseWriter, r *http.Request) {
	view := m.View()
	h := hello{Node: m.Self, PeerAddr: m.record.GetPeerAddr(), Cluster: m.ClusterID(), Expect: m.cfg.BootstrapExpect,
		NATSRoute: m.record.GetNatsRoute(), Term: view.State.GetTerm(), ModifyIndex: view.State.GetModifyIndex()}
	h.HasJetStream = m.fabric.Role().CountServers() > 0
	h.HasSettings = m.NewestState().GetSettingsHash() != 0
	asking := r.URL.Query().Get("node")
	h.You = startOf(view.Node(asking))
	if ring.SupportsCore(view.State) {
		h.HasCore, h.JoinsAsClient = view.State.GetCore() != nil, ring.JoinsAsClient(view.State, asking)
		for _, id := range rankCores(view.State, asking) {
			h.Cores = append(h.Cores, helloCore{id, view.Node(id).GetPeerAddr(), view.Node(id).GetNatsRoute()})
		}
	}
	h.IsForming = m.isForming(view)
	if m.fabric.Role().IsClient() {
		h.NATSRoute = ""
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(h) // if the write fails, the requesting node retries
}

// formingTime limits how long joins wait for a founding node, which may have failed before it registered.
const formingTime = 30 * time.Second

// isForming returns the value of hello.IsForming.
func (m *Member) isForming(view *ring.View) bool {
	nodes := view.State.GetNodes()
	isOld := func(n *clusterv1.Node) bool { return time.Since(time.UnixMilli(n.GetJoinedMs())) > formingTime }
	return m.cfg.BootstrapExpect > 1 && len(nodes) < m.cfg.BootstrapExpect && !slices.ContainsFunc(nodes, isOld)
}

func (m *Member) requestHello(ctx context.Context, seed string) (hello, error) {
	return requestHello(ctx, m.deps.Web, seed, m.Self)
}

// requestHello fetches /v1/hello from the admin URL in "seed". The request asks for the
// record of the node whose ID is "self".
func requestHello(ctx context.Context, web *http.Client, seed, self string) (h hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		strings.TrimSuffix(seed, "/")+"/v1/hello?node="+self, nil)
	if err != nil {
		return h, err
	}
	answer, err := web.Do(request)
	if err != nil {
		return h, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return h, fmt.Errorf("%s responded with %s", seed, answer.Status)
	}
	return h, json.NewDecoder(io.LimitReader(answer.Body, 1<<16)).Decode(&h)
}
