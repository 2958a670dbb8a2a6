package admin

import (
	"net/http"
	"testing"
)

// Spec checks answers against the document, for the tests of package admin_test.
type Spec struct{ d *document }

// NewSpec reads the document that is served.
func NewSpec(t *testing.T) *Spec {
	t.Helper()
	return &Spec{loadDocument(t)}
}

// Check wants an answer to be what the document says, and names its operation;
// "" when no operation was asked.
func (s *Spec) Check(t *testing.T, server *Server, r *http.Request, status int, mediaType string, body []byte) string {
	t.Helper()
	_, pattern := server.mux.Handler(r)
	for _, o := range operations() {
		if o.method+" "+o.path == pattern {
			s.d.checkAnswer(t, &o, status, mediaType, body)
			return o.id
		}
	}
	return ""
}

// CheckEvent wants the data of an event to be what the document says.
func (s *Spec) CheckEvent(t *testing.T, name string, value any) {
	t.Helper()
	if err := s.d.check(schema{Ref: "#/components/schemas/" + name}, value, name); err != nil {
		t.Error(err)
	}
}

// OperationIDs are all operations.
func OperationIDs() []string {
	var ids []string
	for _, o := range operations() {
		ids = append(ids, o.id)
	}
	return ids
}

// FillSimulations has the node do as many simulations as it may, until leave.
func (s *Server) FillSimulations(t *testing.T) (leave func()) { return s.simulations.fill(t) }

// FillJoins does the same for joins.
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
