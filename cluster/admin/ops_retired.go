package admin

import (
	"context"
	"net/http"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

// RetiredStreams manages the streams that no channel rule uses any more. Errors are of type *api.Error.
type RetiredStreams interface {
	// RetiredStreams lists the streams.
	RetiredStreams(ctx context.Context) (*api.RetiredStreams, error)
	// DeleteRetiredStream deletes one of the streams. It works only on the leader.
	DeleteRetiredStream(ctx context.Context, name string) error
}

var retiredOperations = []operation{
	{
		id:      "listRetiredStreams",
		method:  http.MethodGet,
		path:    "/v1/retired-streams",
		role:    access.Viewer,
		place:   here,
		tag:     "channels",
		summary: "List the streams that no channel rule uses any more.",
		output:  api.RetiredStreams{},
		serve:   (*Server).listRetiredStreams,
	},
	{
		id:      "deleteRetiredStream",
		method:  http.MethodDelete,
		path:    "/v1/retired-streams/{stream}",
		role:    access.Admin,
		place:   onLeader,
		tag:     "channels",
		summary: "Delete a retired stream with its history or state.",
		output:  api.DeletedStream{},
		audited: true,
		serve:   (*Server).deleteRetiredStream,
	},
}

func (s *Server) listRetiredStreams(c *call) (any, error) {
	if s.deps.Retired == nil {
		return nil, errNoChannels
	}
	return s.deps.Retired.RetiredStreams(c.r.Context())
}

func (s *Server) deleteRetiredStream(c *call) (any, error) {
	if s.deps.Retired == nil {
		return nil, errNoChannels
	}
	name := c.r.PathValue("stream")
	if err := s.deps.Retired.DeleteRetiredStream(c.r.Context(), name); err != nil {
		return nil, err
	}
	return &api.DeletedStream{Name: name}, nil
}
