package admin

import (
	"net/http"
	"testing"
)

// Spec validates responses against the OpenAPI document, for the tests in package
// admin_test.
type Spec struct{ d *document }

// NewSpec loads the OpenAPI document that the server provides.
func NewSpec(t *testing.T) *Spec {
	t.Helper()
	return &Spec{loadDocument(t)}
}

// Check validates a response against the OpenAPI document. It returns the ID of the
// operation, or "" if the request matches no operation.
func (s *Spec) Check(t *testing.T, server *Server, r *http.Request, status int, mediaType string, body []byte) string {
	t.Helper()
	_, pattern := server.mux.Handler(r)
	for _, o := range operationTable() {
		if o.method+" "+o.path == pattern {
			s.d.checkAnswer(t, &o, status, mediaType, body)
			return o.id
		}
	}
	return ""
}

// CheckEvent validates the data of an event against the OpenAPI document.
func (s *Spec) CheckEvent(t *testing.T, name string, value any) {
	t.Helper()
	if err := s.d.check(schema{Ref: "#/components/schemas/" + name}, value, name); err != nil {
		t.Error(err)
	}
}

// OperationIDs returns the IDs of all operations.
func OperationIDs() []string {
	var ids []string
	for _, o := range operationTable() {
		ids = append(ids, o.id)
	}
	return ids
}

// FillSimulations occupies all simulation slots until the returned function is called.
func (s *Server) FillSimulations(t *testing.T) (leave func()) { return s.simulations.fill(t) }

// FillJoins occupies all join slots until the returned function is called.
func (s *Server) FillJoins(t *testing.T) (leave func()) { return s.joins.fill(t) }

func (g *gate) fill(t *testing.T) (leave func()) {
	t.Helper()
	for range g.limit {
		if _, err := g.enter(); err != nil {
			t.Fatal(err)
		}
	}
	return func() { g.open.Add(-g.limit) }
}

// IsStreaming reports whether s is serving an event stream or a long poll.
func IsStreaming(s *Server) bool { return s.streams.Load()+s.waits.Load() > 0 }
