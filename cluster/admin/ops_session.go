package admin

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/proto/names"
	"hawser/proto/support/socketid"
)

var sessionOperations = []operation{
	{
		id:      "listSessions",
		method:  http.MethodGet,
		path:    "/v1/sessions",
		role:    access.Viewer,
		place:   here,
		tag:     "sessions",
		summary: "List connected sessions, one page at a time. Queries every node.",
		query: []parameter{
			{name: "tenant", kind: "string", text: "Return only the sessions of this tenant."},
			{name: "user", kind: "string", text: "Return only the sessions of this user."},
			{name: "node", kind: "string", text: "Return only the sessions on this node. Other nodes are not queried."},
			{
				name: "after",
				kind: "string",
				text: "The pagination cursor. Use the value of the \"next\" field in the previous response.",
			},
			{name: "limit", kind: "integer", text: "The page size. The default is 100 and the maximum is 1000."}},
		output: api.Sessions{},
		serve:  (*Server).listSessions,
	},
	{
		id:     "getSession",
		method: http.MethodGet,
		path:   "/v1/sessions/{tenant}/{id}",
		role:   access.Viewer,
		place:  here,
		tag:    "sessions",
		summary: "Get a connected session. For a disconnected session, get its connection history from the autopsy " +
			"endpoint instead.",
		output: api.Session{},
		serve:  (*Server).getSession,
	},
	{
		id:      "kickSession",
		method:  http.MethodPost,
		path:    "/v1/sessions/{tenant}/{id}/kick",
		role:    access.Operator,
		place:   here,
		tag:     "sessions",
		audited: true,
		summary: "End a session. Its connection is closed with the cause \"kicked\". " +
			"All nodes then refuse to resume the session until the resume window has passed.",
		input:  api.Note{},
		output: api.Kicked{},
		serve:  (*Server).kickSession,
	},
	{
		id:      "liftTokenDemand",
		method:  http.MethodPost,
		path:    "/v1/token-demands/lift",
		role:    access.Admin,
		place:   here,
		tag:     "sessions",
		audited: true,
		summary: "Accept the tokens of a user again that the backend has revoked with new_token, " +
			"also in the linked regions.",
		input:  api.LiftTokenDemand{},
		output: api.LiftedTokenDemand{},
		serve:  (*Server).liftTokenDemand,
	},
	{
		id:     "getAutopsy",
		method: http.MethodGet,
		path:   "/v1/sessions/{tenant}/{id}/autopsy",
		role:   access.Viewer,
		place:  here,
		tag:    "sessions",
		long:   true,
		summary: "Get the connection history of a session. This reads the session journal back to the session's " +
			"first connection, which can take a minute for an old or unknown session.",
		output: api.Autopsy{},
		serve:  (*Server).getAutopsy,
	},
	{
		id:     "getUserAutopsy",
		method: http.MethodGet,
		path:   "/v1/journal/user",
		role:   access.Viewer,
		place:  here,
		tag:    "sessions",
		long:   true,
		summary: "Explain why a user was disconnected. This reads the session journal back to the user's last " +
			"closed connection, which can take a minute if there is no recent one.",
		query: []parameter{
			{name: "tenant", kind: "string", required: true, text: "The tenant that the user belongs to."},
			{name: "user", kind: "string", required: true, text: "The ID of the user."},
			{name: "since", kind: "duration", text: "Search exactly this far back, instead of to the last close."},
		},
		output: api.UserAutopsy{},
		serve:  (*Server).getUserAutopsy,
	},
	{
		id:      "getDisconnects",
		method:  http.MethodGet,
		path:    "/v1/journal/disconnects",
		role:    access.Viewer,
		place:   reading,
		tag:     "sessions",
		summary: "Get the disconnect rate and the time to reconnect for the last hour and the last day.",
		output:  api.Disconnects{},
		serve:   (*Server).getDisconnects,
	},
	{
		id:     "auditJournal",
		method: http.MethodGet,
		path:   "/v1/journal/audit",
		role:   access.Viewer,
		place:  here,
		tag:    "sessions",
		long:   true,
		summary: "Check that the session journal has a complete record of every connection. " +
			"This scans the whole journal, which can take a minute.",
		output: api.Audit{},
		serve:  (*Server).auditJournal,
	},
	{
		id:     "getLosses",
		method: http.MethodGet,
		path:   "/v1/journal/losses",
		role:   access.Viewer,
		place:  reading,
		tag:    "sessions",
		long:   true,
		summary: "Group recently lost connections by common factors, such as the network, " +
			"the node or the age of the connection.",
		query:  []parameter{{name: "since", kind: "duration", text: "How far back to look. The default is 1h."}},
		output: api.Losses{},
		serve:  (*Server).getLosses,
	},
}

// requireSessions returns the Sessions dependency, or an error if there is none.
func (s *Server) requireSessions() (Sessions, error) {
	if s.deps.Sessions == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "session operations are not available on this node")
	}
	return s.deps.Sessions, nil
}

// The maximum and default page sizes for listing sessions.
const (
	maxPage     = 1000
	defaultPage = 100
)

func (s *Server) listSessions(c *call) (any, error) {
	sessions, err := s.requireSessions()
	if err != nil {
		return nil, err
	}
	q := c.r.URL.Query()
	limit, _ := strconv.Atoi(q.Get("limit")) // validated by checkQuery
	if limit == 0 {
		limit = defaultPage
	}
	return sessions.List(c.r.Context(), api.SessionQuery{
		Tenant: q.Get("tenant"),
		User:   q.Get("user"),
		Node:   q.Get("node"),
		After:  q.Get("after"),
		Limit:  min(limit, maxPage),
	})
}

// sessionFromPath returns the validated tenant and session ID from the request path.
func (c *call) sessionFromPath() (tenant, id string, err error) {
	tenant, id = c.r.PathValue("tenant"), resolveSession(c.r.PathValue("id"))
	if err := names.CheckTenant(tenant); err != nil {
		return "", "", api.Errorf(api.ReasonBadRequest, "%v", err)
	}
	if !names.IsToken(id) || len(id) > maxSessionID {
		return "", "", api.Errorf(api.ReasonBadRequest,
			"invalid session ID %q: must contain only letters, digits, underscores and hyphens", access.Clip(id))
	}
	return tenant, id, nil
}

// resolveSession returns the session ID for a Pusher socket ID, and any other ID unchanged. The
// two cannot be confused, because only a socket ID contains a dot.
func resolveSession(id string) string { return cmp.Or(socketid.ToSession(id), id) }

// maxSessionID is the maximum length of a session ID in bytes. The IDs that nodes generate
// are 22 bytes long.
const maxSessionID = 128

func (s *Server) getSession(c *call) (any, error) {
	sessions, tenant, id, err := c.sessionTarget()
	if err != nil {
		return nil, err
	}
	return sessions.Get(c.r.Context(), tenant, id)
}

// sessionTarget returns the Sessions dependency, together with the tenant and session ID
// from the request path.
func (c *call) sessionTarget() (sessions Sessions, tenant, id string, err error) {
	if sessions, err = c.s.requireSessions(); err != nil {
		return nil, "", "", err
	}
	tenant, id, err = c.sessionFromPath()
	return sessions, tenant, id, err
}

func (s *Server) kickSession(c *call) (any, error) {
	var note api.Note
	if err := c.decode(&note); err != nil {
		return nil, err
	}
	sessions, tenant, id, err := c.sessionTarget()
	if err != nil {
		return nil, err
	}
	return sessions.Kick(c.r.Context(), tenant, id)
}

func (s *Server) liftTokenDemand(c *call) (any, error) {
	var request api.LiftTokenDemand
	if err := c.decode(&request); err != nil {
		return nil, err
	}
	if err := cmp.Or(names.CheckTenant(request.Tenant), names.CheckUser(request.User)); err != nil {
		return nil, api.Errorf(api.ReasonBadRequest, "%v", err)
	}
	if s.deps.LiftTokenDemand == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "token demands are not available on this node")
	}
	return s.deps.LiftTokenDemand(c.r.Context(), request.Tenant, request.User)
}

func (s *Server) getAutopsy(c *call) (any, error) {
	sessions, tenant, id, err := c.sessionTarget()
	if err != nil {
		return nil, err
	}
	leave, err := s.journalReads.enter()
	if err != nil {
		return nil, err
	}
	defer leave()
	return sessions.Autopsy(c.r.Context(), tenant, id)
}

func (s *Server) getUserAutopsy(c *call) (any, error) {
	sessions, err := s.requireSessions()
	if err != nil {
		return nil, err
	}
	tenant, user := c.r.URL.Query().Get("tenant"), c.r.URL.Query().Get("user")
	if err := cmp.Or(names.CheckTenant(tenant), names.CheckUser(user)); err != nil {
		return nil, api.Errorf(api.ReasonBadRequest, "%v", err)
	}
	since, err := c.sinceParam(0)
	if err != nil {
		return nil, err
	}
	leave, err := s.journalReads.enter()
	if err != nil {
		return nil, err
	}
	defer leave()
	return sessions.UserAutopsy(c.r.Context(), tenant, user, since)
}

func (s *Server) getDisconnects(c *call) (any, error) {
	sessions, err := s.requireSessions()
	if err != nil {
		return nil, err
	}
	return sessions.Disconnects(c.r.Context())
}

// sinceParam returns the value of the parameter "since", or the fallback if it is absent.
func (c *call) sinceParam(fallback time.Duration) (time.Duration, error) {
	text := c.r.URL.Query().Get("since")
	if text == "" {
		return fallback, nil
	}
	since, _ := parseWait(text) // validated by checkQuery
	if since <= 0 {
		return 0, api.Errorf(api.ReasonBadRequest, "parameter \"since\" is %v, but must be greater than 0", since)
	}
	return since, nil
}

// defaultSince is the default period that getLosses examines.
const defaultSince = time.Hour

func (s *Server) getLosses(c *call) (any, error) {
	sessions, err := s.requireSessions()
	if err != nil {
		return nil, err
	}
	since, err := c.sinceParam(defaultSince)
	if err != nil {
		return nil, err
	}
	leave, err := s.journalReads.enter()
	if err != nil {
		return nil, err
	}
	defer leave()
	l, err := sessions.Losses(c.r.Context(), since)
	if err != nil {
		return nil, err
	}
	for _, st := range s.statusByNode() {
		if what := st.ReleaseJitter; what != "" && !slices.Contains(l.Releases, what) {
			l.Releases = append(l.Releases, what)
		}
	}
	slices.Sort(l.Releases)
	return l, nil
}

func (s *Server) auditJournal(c *call) (any, error) {
	sessions, err := s.requireSessions()
	if err != nil {
		return nil, err
	}
	leave, err := s.journalReads.enter()
	if err != nil {
		return nil, err
	}
	defer leave()
	return sessions.Audit(c.r.Context())
}
