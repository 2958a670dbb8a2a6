package admin

import (
	"bytes"
	"io"

	"hawser/cluster/admin/api"
)

// restartNode restarts the node specified in the request path. If the path specifies
// another node, the request is forwarded to that node's admin API.
func (s *Server) restartNode(c *call) (any, error) {
	body, err := io.ReadAll(c.r.Body)
	if err != nil {
		return nil, err
	}
	c.r.Body = io.NopCloser(bytes.NewReader(body))
	var input api.RestartNode
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	c.view = s.deps.Feed.View()
	n, err := c.nodeFromPath()
	if err != nil {
		return nil, err
	}
	if n.GetId() != s.cfg.NodeID {
		if c.r.Header.Get(headerForwarded) != "" || n.GetAdminUrl() == "" {
			return nil, api.Errorf(api.ReasonForwardFailed, "%s does not have a working admin URL; send the request directly to that node", n.GetId())
		}
		c.r.Body, c.r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		c.sentTo = n.GetId()
		return nil, c.relayToLeader(n.GetId(), n.GetAdminUrl())
	}
	if input.Incarnation != 0 && input.Incarnation != n.GetIncarnation() {
		return nil, api.Errorf(api.ReasonConflict, "%s has already restarted and is now running as incarnation %d", n.GetId(), n.GetIncarnation())
	}
	if s.deps.Restart == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "%s cannot restart itself", n.GetId())
	}
	if err := s.deps.Restart(c.dryRun()); err != nil {
		return nil, err
	}
	return api.Outcome{Outcome: "ok", DryRun: c.dryRun(), ModifyIndex: c.view.State.GetModifyIndex(), Version: c.view.State.GetVersion()}, nil
}
