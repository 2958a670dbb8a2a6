package admin

import (
	_ "embed"
	"encoding/json"
	"net/http"

	"hawser/cluster/admin/access"
)

var otherOperations = []operation{
	{id: "getEvents", method: http.MethodGet, path: "/v1/events", role: access.Viewer, place: here, tag: "events", long: true,
		summary: "Stream cluster events as server-sent events. The events report ring versions, node changes, freezes, rebalances, leader changes and health changes. To resume a stream, send the Last-Event-ID header. A \"reset\" event indicates that some events may have been missed.",
		query:   []parameter{{name: "recent", kind: "integer", text: "The number of past events to send first, if the node has retained them. This parameter is ignored if the node recognizes the Last-Event-ID header. The default is 0."}},
		media:   "text/event-stream", serve: (*Server).getEvents},
	{id: "getOpenAPI", method: http.MethodGet, path: "/v1/openapi.json", role: access.None, place: here, tag: "document",
		summary: "Get the OpenAPI description of this API.", output: json.RawMessage{}, serve: (*Server).getOpenAPI},
}

// openapiDocument is generated from the route table and the types in package api. Run
// TestOpenAPI with -rewrite to update it.
//
//go:embed openapi.json
var openapiDocument []byte

func (s *Server) getOpenAPI(*call) (any, error) { return json.RawMessage(s.document), nil }

// getEvents streams events. It stops when the caller disconnects, the caller reads too
// slowly, or the server is closed.
func (s *Server) getEvents(c *call) (any, error) {
	leave, err := s.enterStream()
	if err != nil {
		return nil, err
	}
	defer leave()
	c.beginStream()
	st := stream{events: s.events, w: c.w, control: http.NewResponseController(c.w)}
	st.resume(c.r.Header.Get("Last-Event-ID"), c.uintParam("recent"))
	st.run(c.r.Context(), s.lifetime)
	return nil, nil
}
