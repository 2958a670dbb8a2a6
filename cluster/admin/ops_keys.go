package admin

import (
	"net/http"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

var keyOperations = []operation{
	{
		id:      "listAPIKeys",
		method:  http.MethodGet,
		path:    "/v1/api-keys",
		role:    access.Viewer,
		place:   here,
		tag:     "cluster",
		summary: "List the API keys of backends, and when each was last used.",
		output:  api.APIKeys{},
		serve:   (*Server).listAPIKeys,
	},
}

func (s *Server) listAPIKeys(c *call) (any, error) {
	if s.deps.APIKeys == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "API keys are not available on this node")
	}
	return s.deps.APIKeys(c.r.Context()), nil
}
