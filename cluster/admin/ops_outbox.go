package admin

import (
	"net/http"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

var outboxOperations = []operation{
	{
		id:      "takeOverOutbox",
		method:  http.MethodPost,
		path:    "/v1/outbox/take-over",
		role:    access.Admin,
		place:   here,
		tag:     "cluster",
		audited: true,
		summary: "Make this cluster the owner of the PostgreSQL outbox. The former owner runs no further rows.",
		input:   api.TakeOverOutbox{},
		output:  api.OutboxOwner{},
		serve:   (*Server).takeOverOutbox,
	},
}

func (s *Server) takeOverOutbox(c *call) (any, error) {
	var request api.TakeOverOutbox
	if err := c.decode(&request); err != nil {
		return nil, err
	}
	if s.deps.TakeOverOutbox == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "the outbox is not available on this node")
	}
	return s.deps.TakeOverOutbox(c.r.Context(), request.Force)
}
