package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strings"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/proto/names"
)

// Channels provides cluster-wide information about pub/sub channels. Any error other than
// an *api.Error is reported to the caller as an internal error.
type Channels interface {
	// Channel returns the details of the named channel, even if it has no subscribers.
	Channel(ctx context.Context, tenant, channel string) (*api.Channel, error)
}

// Messages reads publications from channels and publishes new ones. Any error other than an
// *api.Error is reported to the caller as an internal error.
type Messages interface {
	// Newest returns up to limit of the most recent publications in a channel's history.
	Newest(ctx context.Context, tenant, channel string, limit int) (*api.Messages, error)
	// Publish sends m to the subscribers of a channel. If the channel has history, a
	// non-empty key prevents a retry from storing a duplicate.
	Publish(ctx context.Context, tenant, channel, key string, m api.PublishMessage) (*api.Published, error)
	// Keys returns up to limit of the keys of a state channel that start with prefix.
	Keys(ctx context.Context, tenant, channel, prefix string, limit int) (*api.StateKeys, error)
	// Purge deletes the history or the state of a channel.
	Purge(ctx context.Context, tenant, channel string) error
	// Watch calls the "show" callback for each new publication until ctx ends. The callback
	// must not block.
	Watch(ctx context.Context, tenant, channel string, show func(api.Message)) error
}

// Tracer follows the activity of clients and the delivery of publications. Any error other
// than an *api.Error is reported to the caller as an internal error.
type Tracer interface {
	// Follow calls the "show" callback for each event that concerns the given user, session
	// or channel on any node. It runs until ctx ends. The callback must not block.
	Follow(ctx context.Context, q api.TraceQuery, show func(api.TraceEvent)) error
	// Message returns the delivery status of a publication. The publication is identified
	// by seq, or by id if seq is 0.
	Message(ctx context.Context, tenant, channel string, seq uint64, id string) (*api.MessageTrace, error)
}

var channelOperations = []operation{
	{id: "listChannels", method: http.MethodGet, path: "/v1/channels", role: access.Viewer, place: here, tag: "channels",
		summary: "List the busiest channels that have subscribers. Queries every node.",
		query: []parameter{
			{name: "tenant", kind: "string", text: "Return only the channels of this tenant."},
			{name: "limit", kind: "integer", text: "The maximum number of channels to return. The default is 50 and the maximum is 200."}},
		output: api.Channels{}, serve: (*Server).listChannels},
	{id: "getChannel", method: http.MethodGet, path: "/v1/channels/{tenant}/{channel}", role: access.Viewer, place: here, tag: "channels",
		summary: "Get a channel's rule, NATS subject, subscribers per node, presence counts and the status of its history or state. Queries every node.",
		output:  api.Channel{}, serve: (*Server).getChannel},
	{id: "getMessages", method: http.MethodGet, path: "/v1/channels/{tenant}/{channel}/messages", role: access.Operator, place: here, tag: "channels",
		summary: "Get the most recent publications in a channel's history.",
		query:   []parameter{{name: "limit", kind: "integer", text: "The maximum number of publications to return. The default is 20 and the maximum is 100."}},
		output:  api.Messages{}, serve: (*Server).getMessages},
	{id: "getStateKeys", method: http.MethodGet, path: "/v1/channels/{tenant}/{channel}/state", role: access.Operator, place: here, tag: "channels",
		summary: "List the keys of a state channel, with the beginning of each value.",
		query: []parameter{
			{name: "prefix", kind: "string", text: "Return only the keys that start with this text."},
			{name: "limit", kind: "integer", text: "The maximum number of keys to return. The default is 100 and the maximum is 1000."}},
		output: api.StateKeys{}, serve: (*Server).getStateKeys},
	{id: "publish", method: http.MethodPost, path: "/v1/channels/{tenant}/{channel}/messages", role: access.Operator, place: here, tag: "channels", audited: true,
		summary: "Publish a message to a channel, as a backend would.",
		input:   api.PublishMessage{}, output: api.Published{}, serve: (*Server).publish},
	{id: "purgeChannel", method: http.MethodDelete, path: "/v1/channels/{tenant}/{channel}/messages", role: access.Operator, place: here, tag: "channels", audited: true,
		summary: "Delete a channel's history, or all keys of a state channel.",
		output:  api.Purged{}, serve: (*Server).purgeChannel},
	{id: "watchMessages", method: http.MethodGet, path: "/v1/channels/{tenant}/{channel}/watch", role: access.Operator, place: here, tag: "channels", long: true,
		summary: "Stream a channel's new publications as server-sent events. Each event contains a Message. At most 50 publications per second are sent.",
		media:   "text/event-stream", serve: (*Server).watchMessages},
	{id: "traceMessage", method: http.MethodGet, path: "/v1/channels/{tenant}/{channel}/trace", role: access.Viewer, place: here, tag: "channels",
		summary: "Trace a publication in a channel's history. The response shows when the publication was stored. For each node, it also shows the number of connections that the publication was queued for.",
		query: []parameter{
			{name: "seq", kind: "integer", text: "The sequence number of the publication in its channel."},
			{name: "message_id", kind: "string", text: "The publication's Nats-Msg-Id or idempotency key. This parameter is an alternative to \"seq\". The lookup scans the channel's entire history."}},
		output: api.MessageTrace{}, serve: (*Server).traceMessage},
	{id: "trace", method: http.MethodGet, path: "/v1/trace", role: access.Viewer, place: here, tag: "channels", long: true,
		summary: "Stream the activity of a tenant, user, session or channel as server-sent events. The stream covers all nodes, and each event contains a TraceEvent. Payloads are not included.",
		query: []parameter{paramTenant,
			{name: "user", kind: "string", text: "The user to trace. Specify exactly one of the \"user\", \"session\", \"channel\" and \"all\" parameters."},
			{name: "all", kind: "boolean", text: "If true, trace the whole tenant."},
			{name: "session", kind: "string", text: "The ID of the session to trace."},
			{name: "channel", kind: "string", text: "The channel to trace."}},
		media: "text/event-stream", serve: (*Server).trace},
}

func (s *Server) listChannels(c *call) (any, error) {
	const usual, most = 50, 200
	if s.deps.Overview == nil {
		return nil, errNoOverview
	}
	limit := c.uintParam("limit")
	if limit == 0 {
		limit = usual
	}
	return s.deps.Overview.Busiest(c.r.Context(), c.param("tenant"), int(min(limit, most)))
}

func (s *Server) getChannel(c *call) (any, error) {
	if s.deps.Channels == nil {
		return nil, errNoChannels
	}
	tenant, channel, err := c.channelFromPath()
	if err != nil {
		return nil, err
	}
	details, err := s.deps.Channels.Channel(c.r.Context(), tenant, channel)
	if err == nil && s.isSuspended(tenant) {
		const note = "the tenant is suspended, so its clients and backends are rejected"
		details.Notes = slices.Insert(details.Notes, 0, note)
	}
	return details, err
}

// isSuspended reports whether a tenant is suspended, according to this node.
func (s *Server) isSuspended(tenant string) bool {
	records := s.deps.Feed.View().State.GetTenants()
	if s.deps.Tenants != nil {
		records = s.deps.Tenants.Records()
	}
	r := ring.FindTenant(records, tenant)
	return r != nil && stateOf(r) == api.TenantSuspended
}

var errNoChannels = api.Errorf(api.ReasonUnsupported, "channel operations are not available on this node")

// channelFromPath returns the validated tenant and channel from the request path.
func (c *call) channelFromPath() (tenant, channel string, err error) {
	tenant, channel = c.r.PathValue("tenant"), c.r.PathValue("channel")
	// The names ".", ".." and "/" cannot be path segments, even if they are escaped. They are
	// written with a leading "*", which is not valid in a name.
	if name, marked := strings.CutPrefix(channel, "*"); marked && (name == "." || name == ".." || name == "/") {
		channel = name
	}
	if err := names.CheckTenant(tenant); err != nil {
		return "", "", api.Errorf(api.ReasonBadRequest, "%v", err)
	}
	if err := names.CheckChannel(channel); err != nil {
		return "", "", api.Errorf(api.ReasonBadRequest, "%v", err)
	}
	return tenant, channel, nil
}

// messagesForChannel returns the Messages dependency, together with the tenant and channel from the
// request path.
func (c *call) messagesForChannel() (all Messages, tenant, channel string, err error) {
	if c.s.deps.Messages == nil {
		return nil, "", "", errNoChannels
	}
	tenant, channel, err = c.channelFromPath()
	return c.s.deps.Messages, tenant, channel, err
}

func (s *Server) getMessages(c *call) (any, error) {
	const usual, most = 20, 100
	all, tenant, channel, err := c.messagesForChannel()
	if err != nil {
		return nil, err
	}
	limit := c.uintParam("limit")
	if limit == 0 {
		limit = usual
	}
	return all.Newest(c.r.Context(), tenant, channel, int(min(limit, most)))
}

func (s *Server) getStateKeys(c *call) (any, error) {
	const usual, most = 100, 1000
	all, tenant, channel, err := c.messagesForChannel()
	if err != nil {
		return nil, err
	}
	limit := cmp.Or(c.uintParam("limit"), usual)
	return all.Keys(c.r.Context(), tenant, channel, c.param("prefix"), int(min(limit, most)))
}

func (s *Server) publish(c *call) (any, error) {
	var message api.PublishMessage
	if err := c.decode(&message); err != nil {
		return nil, err
	}
	key, err := c.idempotencyKey(c.actor.Name)
	if err != nil {
		return nil, err
	}
	c.detail = map[string]int{"bytes": len(message.Data)} // keep payloads out of the audit log
	all, tenant, channel, err := c.messagesForChannel()
	if err != nil {
		return nil, err
	}
	if len(message.Data) == 0 {
		return nil, api.Errorf(api.ReasonInvalid, "the \"data\" field is required; it may contain any JSON value")
	}
	if err := names.CheckEvent(message.Event); err != nil {
		return nil, api.Errorf(api.ReasonInvalid, "%v", err)
	}
	if s.isSuspended(tenant) {
		return nil, api.Errorf(api.ReasonConflict, "tenant %s is suspended; resume it before you publish", tenant)
	}
	return all.Publish(c.r.Context(), tenant, channel, hex.EncodeToString(key), message)
}

func (s *Server) purgeChannel(c *call) (any, error) {
	all, tenant, channel, err := c.messagesForChannel()
	if err != nil {
		return nil, err
	}
	if err := all.Purge(c.r.Context(), tenant, channel); err != nil {
		return nil, err
	}
	return &api.Purged{Tenant: tenant, Channel: channel}, nil
}

func (s *Server) watchMessages(c *call) (any, error) {
	all, tenant, channel, err := c.messagesForChannel()
	if err != nil {
		return nil, err
	}
	return nil, serveLive(c, func(ctx context.Context, show func(api.Message)) error { return all.Watch(ctx, tenant, channel, show) })
}

func (s *Server) traceMessage(c *call) (any, error) {
	if s.deps.Tracer == nil {
		return nil, errNoChannels
	}
	tenant, channel, err := c.channelFromPath()
	if err != nil {
		return nil, err
	}
	seq, id := c.uintParam("seq"), c.param("message_id")
	if (seq == 0) == (id == "") {
		return nil, api.Errorf(api.ReasonBadRequest, "specify either the \"seq\" parameter (1 or greater) or the \"message_id\" parameter")
	}
	return s.deps.Tracer.Message(c.r.Context(), tenant, channel, seq, id)
}

func (s *Server) trace(c *call) (any, error) {
	if s.deps.Tracer == nil {
		return nil, errNoChannels
	}
	q := api.TraceQuery{Tenant: c.param("tenant"), User: c.param("user"), Session: resolveSession(c.param("session")), Channel: c.param("channel"), All: c.param("all") == "true"}
	if err := checkTrace(q); err != nil {
		return nil, api.Errorf(api.ReasonBadRequest, "%v", err)
	}
	return nil, serveLive(c, func(ctx context.Context, show func(api.TraceEvent)) error { return s.deps.Tracer.Follow(ctx, q, show) })
}

func checkTrace(q api.TraceQuery) error {
	if err := names.CheckTenant(q.Tenant); err != nil {
		return err
	}
	switch {
	case q.All:
		if q.User+q.Session+q.Channel == "" {
			return nil
		}
	case q.User != "" && q.Session+q.Channel == "":
		return names.CheckUser(q.User)
	case q.Channel != "" && q.User+q.Session == "":
		return names.CheckChannel(q.Channel)
	case q.Session != "" && q.User+q.Channel == "" && names.IsToken(q.Session):
		return nil
	}
	return errors.New("specify exactly one of \"user\", \"session\", \"channel\" and \"all\"")
}
