package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/console"
	"hawser/cluster/direct"
	clusterv1 "hawser/proto/cluster/v1"
)

// Server serves the admin API of one node. It is an http.Handler for /v1/ and /console/,
// and it is safe for concurrent use.
type Server struct {
	// Immutable after Open.
	cfg       Config
	deps      Deps
	log       *slog.Logger
	mux       *http.ServeMux
	document  []byte // openapi.json
	events    *events
	audit     *auditLog
	lifetime  context.Context // canceled by Close, with errClosing as the cause
	cancel    context.CancelCauseFunc
	watchDone chan struct{} // closed when watchLoop exits

	callers atomic.Pointer[access.Table] // replaced by Reload
	streams atomic.Int64                 // open event streams, at most Config.MaxStreams
	waits   atomic.Int64                 // active long polls, at most Config.MaxWaits

	joins, simulations, journalReads gate
	tenantLock                       chan struct{} // capacity 1; held while a request changes tenants

	membersLock  chan struct{}          // capacity 1; see lockMembers
	plannedStops map[string]plannedStop // by node ID; guarded by membersLock
}

var errClosing = errors.New("the admin API is shutting down")

// Open validates cfg, opens the audit file and starts watching the ring. The caller is
// responsible for serving the returned handler on Config.Listen. The context is not
// retained.
func Open(_ context.Context, cfg Config, deps Deps) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	callers, err := access.New(cfg.accessConfig())
	if err != nil {
		return nil, err
	}
	deps = deps.withDefaults()
	audit, err := openAudit(cfg.AuditFile, cfg.MaxAuditBytes, deps)
	if err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, deps: deps, log: deps.Logger, mux: http.NewServeMux(), document: openapiDocument,
		audit: audit, watchDone: make(chan struct{}), tenantLock: make(chan struct{}, 1),
		membersLock: make(chan struct{}, 1), plannedStops: map[string]plannedStop{},
		joins:        gate{kind: "joins", limit: maxJoins},
		simulations:  gate{kind: "simulations", limit: maxSimulations},
		journalReads: gate{kind: "full journal scans", limit: maxJournalReads}}
	s.events = newEvents(cfg.History, deps)
	s.callers.Store(callers)
	s.lifetime, s.cancel = context.WithCancelCause(context.Background())
	s.registerRoutes()
	go s.watchLoop(s.lifetime, deps.Feed.View())
	return s, nil
}

func (d Deps) withDefaults() Deps {
	if d.Voter == nil {
		d.Voter = func() *Voter { return nil }
	}
	if d.Leader == nil {
		d.Leader = func() (string, bool) { return "", false }
	}
	if d.Forward == nil {
		d.Forward = direct.Transport(nil)
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	if d.Now == nil {
		d.Now = time.Now
	}
	if d.Random == nil {
		d.Random = rand.Reader
	}
	return d
}

// Reload applies the Tokens, TokensFile, Certificates and PeerCluster fields of cfg and
// ignores all other fields. If Reload fails, the previous credentials remain in effect.
func (s *Server) Reload(cfg Config) error {
	next := s.cfg
	next.Tokens, next.TokensFile, next.Certificates, next.PeerCluster = cfg.Tokens, cfg.TokensFile, cfg.Certificates, cfg.PeerCluster
	if err := next.Validate(); err != nil {
		return err
	}
	callers, err := access.New(next.accessConfig())
	if err != nil {
		return err
	}
	s.callers.Store(callers)
	return nil
}

// Close ends all event streams and long polls, waits for the ring watcher, and closes the
// audit file. Other active requests continue; use http.Server.Shutdown to wait for them.
func (s *Server) Close() error {
	s.cancel(errClosing)
	<-s.watchDone
	return s.audit.close()
}

// ServeHTTP handles requests for /v1/ and /console/.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux.ServeHTTP(w, r) }

// registerRoutes registers the operations and the console with the mux.
func (s *Server) registerRoutes() {
	for _, o := range operationTable() {
		s.mux.HandleFunc(o.method+" "+o.path, func(w http.ResponseWriter, r *http.Request) { s.handle(&o, w, r) })
	}
	s.mux.HandleFunc("/v1/", s.noRoute)
	s.mux.Handle("GET /console/", http.StripPrefix("/console", console.Handler()))
	s.mux.Handle("GET /console/runbook.md", console.Runbook(s.cfg.Runbook))
	s.mux.HandleFunc("GET /console", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/console/", http.StatusPermanentRedirect)
	})
}

// noRoute responds with 405 for an unsupported method and 404 for an unknown path.
func (s *Server) noRoute(w http.ResponseWriter, r *http.Request) {
	c := s.newCall(&operation{id: "none"}, w, r)
	if allowed := s.methodsOf(r); len(allowed) > 0 {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		c.fail(api.Errorf(api.ReasonMethodNotAllowed, "method %s is not allowed for %s; use %s",
			access.Clip(r.Method), access.Clip(r.URL.Path), strings.Join(allowed, " or ")).WithUnknown(api.UnknownOperation))
		return
	}
	c.fail(api.Errorf(api.ReasonNotFound, "no such path %s; see /v1/openapi.json", access.Clip(r.URL.Path)).WithUnknown(api.UnknownOperation))
}

// methodsOf returns the methods that have a route for the request's path.
func (s *Server) methodsOf(r *http.Request) []string {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		probe := r.Clone(r.Context())
		probe.Method = method
		if _, pattern := s.mux.Handler(probe); pattern != "/v1/" {
			allowed = append(allowed, method)
		}
	}
	return allowed
}

// leaderID returns the ID of the leader according to this node, or "" if there is none.
func (s *Server) leaderID() string {
	if v := s.deps.Voter(); v != nil {
		id, _ := v.Group.Leader()
		return id
	}
	id, _ := s.deps.Leader()
	return id
}

// voterIfLeader returns this node's interfaces to the Raft group if the node is the leader,
// and nil otherwise.
func (s *Server) voterIfLeader() *Voter {
	v := s.deps.Voter()
	if v == nil || s.leaderID() != s.cfg.NodeID {
		return nil
	}
	return v
}

// isMember reports whether a node is in the ring and has not left the cluster.
func (s *Server) isMember(node string) bool {
	n := s.deps.Feed.View().Node(node)
	return n != nil && n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT
}

// errNotLeader is returned when the leader changes while a request is being handled.
var errNotLeader = api.Errorf(api.ReasonLeaderChanged, "the leader changed during the request; retry the request")

// retryAfter is the Retry-After value for temporary errors, in seconds. An election takes
// about one second.
const retryAfter = "1"

// requestID returns the ID for a request. A forwarded request keeps its original ID, so
// that the audit logs of both nodes can be correlated. Any other request gets a random ID.
func (s *Server) requestID(r *http.Request) string {
	if id := r.Header.Get(headerRequest); r.Header.Get(headerForwarded) != "" && id != "" {
		return cmp.Or(access.Clip(id), "-")
	}
	return s.randomID(8)
}
