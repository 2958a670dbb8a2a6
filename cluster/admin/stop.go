package admin

import (
	"maps"
	"net/http"
	"net/url"
	"slices"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

var prepareStopOperation = operation{
	id:     "prepareStop",
	method: http.MethodPost,
	path:   "/v1/nodes/{id}/prepare-stop",
	role:   access.Operator,
	place:  onLeader,
	tag:    "nodes",
	summary: "Check that the cluster keeps working without a node that you are about to stop. " +
		"For the next 30 seconds, other requests treat the node as stopped. A restart makes this request itself.",
	input:  api.Note{},
	output: api.Outcome{},
	dry:    true,
	serve:  (*Server).prepareStop,
}

func (s *Server) prepareStop(c *call) (any, error) {
	if err := c.decode(&api.Note{}); err != nil {
		return nil, err
	}
	v, unlock, err := c.lockMembers()
	if err != nil {
		return nil, err
	}
	defer unlock()
	n, err := c.nodeFromPath()
	if err != nil {
		return nil, err
	}
	members, _, err := v.Members.Servers()
	if err != nil {
		return nil, err
	}
	if err := c.checkQuorums(v, members, n.GetId(), lossOfProcess); err != nil {
		return nil, err
	}
	takesOver := func(other *clusterv1.Node) bool {
		return other != n && ring.Placeable(other) && c.departureOf(other.GetId(), lossOfProcess) == ""
	}
	if !slices.ContainsFunc(c.view.State.GetNodes(), takesOver) {
		return nil, api.Errorf(api.ReasonUnsafe, "no other node can take over the sessions of %s", n.GetId())
	}
	if !c.dryRun() {
		maps.DeleteFunc(s.plannedStops, func(id string, p plannedStop) bool {
			return !s.isStopping(c.view.Node(id), p)
		})
		s.plannedStops[n.GetId()] = plannedStop{n.GetIncarnation(), s.deps.Now()}
	}
	return c.okOutcome(), nil
}

// askToStop has the leader run prepareStop for this node, on behalf of the caller.
func (c *call) askToStop() error {
	r := c.r.Clone(c.r.Context())
	r.URL = &url.URL{Path: "/v1/nodes/" + c.s.cfg.NodeID + "/prepare-stop", RawQuery: c.r.URL.RawQuery}
	r.Body, r.ContentLength = http.NoBody, 0
	r.Header.Del(headerForwarded)
	_, err := (&call{s: c.s, op: &prepareStopOperation, w: noResponse{}, r: r, id: c.id, actor: c.actor}).onLeader()
	if err == nil {
		return nil
	}
	refusal := c.errorOf(err)
	if refusal.Unknown == api.UnknownOperation { // a leader of the previous release must not block a rollback
		return nil
	}
	refusal.Message += `; to restart the node anyway, set "force" to true`
	return refusal
}

// noResponse discards the response to a request that a node makes for itself.
type noResponse struct{}

func (noResponse) Header() http.Header         { return http.Header{} }
func (noResponse) Write(p []byte) (int, error) { return len(p), nil }
func (noResponse) WriteHeader(int)             {}
