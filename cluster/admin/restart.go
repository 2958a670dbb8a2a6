package admin

import (
	"bytes"
	"io"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// restartNode restarts the node specified in the request path.
func (s *Server) restartNode(c *call) (any, error) {
	var input api.RestartNode
	n, forwarded, err := c.routeToNode(&input)
	if forwarded || err != nil {
		return nil, err
	}
	running := n.GetIncarnation()
	if s.deps.Incarnation != nil {
		running = s.deps.Incarnation()
	}
	if input.Incarnation != 0 && input.Incarnation != running {
		return nil, api.Errorf(api.ReasonConflict, "%s has already restarted and is now running as incarnation %d", n.GetId(), running)
	}
	if s.deps.Restart == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "%s cannot restart itself", n.GetId())
	}
	err = s.deps.Restart(true)
	if err == nil && !input.Force {
		err = c.askToStop()
	}
	if err == nil && !c.dryRun() {
		err = s.deps.Restart(false)
	}
	if err != nil {
		return nil, err
	}
	return c.okOutcome(), nil
}

// routeToNode decodes the request body into input and returns the record of the node specified in
// the request path. If that is another node, it forwards the request to that node's admin API.
func (c *call) routeToNode(input any) (n *clusterv1.Node, forwarded bool, err error) {
	body, err := io.ReadAll(c.r.Body)
	if err != nil {
		return nil, false, err
	}
	c.r.Body = io.NopCloser(bytes.NewReader(body))
	if err := c.decode(input); err != nil {
		return nil, false, err
	}
	c.view = c.s.deps.Feed.View()
	if n, err = c.nodeFromPath(); err != nil || n.GetId() == c.s.cfg.NodeID {
		return n, false, err
	}
	if c.r.Header.Get(headerForwarded) != "" || n.GetAdminUrl() == "" {
		return nil, false, api.Errorf(api.ReasonForwardFailed, "%s does not have a working admin URL; send the request directly to that node", n.GetId())
	}
	c.r.Body, c.r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	c.sentTo = n.GetId()
	return n, true, c.relayToLeader(n.GetId(), n.GetAdminUrl())
}
