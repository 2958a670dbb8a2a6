package pusherapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"hawser/edge/backend/api"
	"hawser/edge/protocols/pusher"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// Cluster provides the information that the application API does not.
type Cluster interface {
	// Subscribers returns the number of connections on all nodes that are subscribed to each
	// channel. It returns an error if a node does not respond.
	Subscribers(ctx context.Context, tenant string, channels []string) (map[string]int, error)
	// Users returns the IDs of all users in a presence channel.
	Users(ctx context.Context, tenant, channel string) ([]string, error)
	// Connections returns the number of a tenant's connections on all nodes.
	Connections(ctx context.Context, tenant string) (int, error)
	// KickMembers closes the connections that have joined a presence channel as the user.
	KickMembers(ctx context.Context, tenant, user string) error
}

// Gateway serves the HTTP API for a set of apps. Its fields must not be modified once it is in
// use.
type Gateway struct {
	Apps    *pusher.Apps
	Cluster Cluster
	// CacheAge is how long a cache channel retains its last event.
	CacheAge time.Duration
}

var _ api.Gateway = (*Gateway)(nil)

// An endpoint is a method of the API. The path below /apps/ID/ consists of the prefix, an argument
// and the suffix. The argument is present only if the prefix ends with a slash.
type endpoint struct {
	name           string
	method         string
	prefix, suffix string
	serve          func(*call) (response any, err error)
}

// endpoints is searched in order.
var endpoints = []endpoint{
	{"events", http.MethodPost, "events", "", (*call).trigger},
	{"batch_events", http.MethodPost, "batch_events", "", (*call).triggerBatch},
	{"channels", http.MethodGet, "channels", "", (*call).listChannels},
	{"users", http.MethodGet, "channels/", "/users", (*call).listUsers},
	{"channel", http.MethodGet, "channels/", "", (*call).describeChannel},
	{"connections", http.MethodGet, "connections", "", (*call).countConnections},
	{"terminate_connections", http.MethodPost, "users/", "/terminate_connections", (*call).terminateConnections},
}

const (
	pathPrefix  = "/apps/"
	labelPrefix = "pusher_"
)

// Methods returns the metric labels of the API's methods.
func Methods() (all []string) {
	for _, e := range endpoints {
		all = append(all, labelPrefix+e.name)
	}
	return all
}

// parsePath splits a path below pathPrefix. The endpoint is nil if the path is unknown.
func parsePath(path string) (appID string, found *endpoint, argument string) {
	appID, rest, _ := strings.Cut(strings.TrimPrefix(path, pathPrefix), "/")
	for i, e := range endpoints {
		argument, hasPrefix := strings.CutPrefix(rest, e.prefix)
		argument, hasSuffix := strings.CutSuffix(argument, e.suffix)
		if hasPrefix && hasSuffix && (argument != "") == strings.HasSuffix(e.prefix, "/") {
			return appID, &endpoints[i], argument
		}
	}
	return appID, nil, ""
}

// Route implements api.Gateway.
func (g *Gateway) Route(r *http.Request) (method string, ok bool) {
	if !strings.HasPrefix(r.URL.Path, pathPrefix) || g.Apps.Len() == 0 && !g.Apps.MayBeIncomplete() {
		return "", false
	}
	if _, e, _ := parsePath(r.URL.Path); e != nil {
		return labelPrefix + e.name, true
	}
	return "unknown", true
}

// call is an authenticated request.
type call struct {
	*api.Call
	gateway  *Gateway
	app      *pusher.App
	query    map[string]string
	argument string // the channel or user in the path
}

// Serve implements api.Gateway.
func (g *Gateway) Serve(w http.ResponseWriter, r *http.Request, c *api.Call) error {
	appID, e, argument := parsePath(r.URL.Path)
	app := g.Apps.ByID(appID)
	switch {
	case app == nil || app.Tenant != c.Key.Tenant: // the app was changed during the call
		return errUnknownApp
	case e == nil:
		return api.NewError(http.StatusNotFound, fmt.Sprintf("unknown path %q", names.Clip(r.URL.Path)))
	case r.Method != e.method:
		w.Header().Set("Allow", e.method)
		return api.NewError(http.StatusMethodNotAllowed, "method not allowed; use "+e.method)
	}
	query, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		return err
	}
	if err := checkBody(query, c.Body); err != nil {
		return err
	}
	c.UsePlainJSON()
	response, err := e.serve(&call{Call: c, gateway: g, app: app, query: query, argument: argument})
	if err != nil {
		return err
	}
	body, err := json.Marshal(response)
	if err != nil {
		return err
	}
	setContentType(w, "application/json")
	_, _ = w.Write(body) // fails if the caller has disconnected
	return nil
}

// WriteError implements api.Gateway. The protocol's errors are plain text.
func (g *Gateway) WriteError(w http.ResponseWriter, _ *http.Request, e *clientv1.Error) {
	setContentType(w, "text/plain; charset=utf-8")
	w.WriteHeader(int(e.GetCode()))
	_, _ = io.WriteString(w, e.GetMessage()+"\n") // fails if the caller has disconnected
}

func setContentType(w http.ResponseWriter, contentType string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
}

func badRequest(format string, args ...any) error {
	return api.NewError(http.StatusBadRequest, fmt.Sprintf(format, args...))
}
