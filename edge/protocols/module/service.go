package module

import (
	"context"
	"log/slog"
	"time"

	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/backend/hooks"
	"hawser/edge/backend/webhook"
	"hawser/edge/protocols"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

// Service is a protocol on a running node. Only Endpoint and Gateway are required. The sections
// that the functions receive have the type of the Section that has opened the service.
type Service struct {
	Endpoint protocols.Endpoint
	// Gateway returns the backend API, or nil if the section disables it.
	Gateway func(Section) api.Gateway
	// APIMethods lists the labels of the backend API's methods that metrics report from the start.
	APIMethods []string
	// Stage reads a reloaded section and the configured rules, and must have no effect. The node calls
	// commit after it has applied the implied rules.
	Stage func(Section, []channelrule.Rule) (commit func(), err error)
	// Tenants is set if registered tenants can have settings for the protocol.
	Tenants TenantService
	// Run does background work until ctx is done.
	Run func(ctx context.Context)
	// SubscribersChanged is told that the number of a channel's subscribers has changed on this node,
	// and Recount is told the same about another node. Neither may block.
	SubscribersChanged, Recount func(tenant, channel string)
	// Stats returns a struct whose fields declare metrics, as package metrics describes.
	Stats func() any
	// ProxyFailure returns a recent error if the protocol's requests to a backend are failing.
	ProxyFailure func(now time.Time) error
	// Proxies names these backends for the console, or returns "" if there are none.
	Proxies func() string
	// Close cancels those requests and waits for them.
	Close func()
}

// Host holds what a node offers to a protocol.
type Host struct {
	Version  string
	Verifier *auth.Verifier
	Cluster  Cluster            // must not be used during Section.Open
	Rules    []channelrule.Rule // the configured rules at startup
	Log      *slog.Logger       // suppresses repeated lines
	// IsLoading reports whether the node may still lack some of the cluster's tenants or settings.
	IsLoading func() bool
	// IsCatchingUp reports whether the node is receiving settings that the cluster has already accepted.
	IsCatchingUp func() bool
	// HookRecorder counts the protocol's requests to backends together with the hook requests.
	HookRecorder hooks.Recorder
	// NewProxyReporter returns the function that logs the failures of such a backend.
	NewProxyReporter func(url string) func(error)
}

// Sessions finds the sessions of all nodes.
type Sessions interface {
	// Nodes describes the running nodes. It returns an error if one of them does not respond.
	Nodes(ctx context.Context) ([]Node, error)
	// UserOf returns the user of a connected session. The user is "" for an anonymous session.
	UserOf(ctx context.Context, tenant, session string) (user string, connected bool, err error)
	// Change applies a request to the sessions that it selects.
	Change(ctx context.Context, request *clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error)
}

// Node describes a running node.
type Node struct {
	ID, Version string
	Connections uint64
	Uptime      time.Duration
}

// Cluster gives a protocol access to all nodes.
type Cluster interface {
	// Sessions returns the interface to the sessions, including those in linked regions.
	Sessions() Sessions
	// Users returns the IDs of all users in a presence channel.
	Users(ctx context.Context, tenant, channel string) ([]string, error)
	// Connections returns the number of a tenant's connections on all nodes.
	Connections(ctx context.Context, tenant string) (int, error)
	// KickMembers closes the connections that have joined a presence channel as the user.
	KickMembers(ctx context.Context, tenant, user string) error
	// Count returns the number of subscribers that each channel has on all nodes. The other nodes
	// call Service.Recount for those of the first "changed" channels that have subscribers there.
	Count(ctx context.Context, tenant string, channels []string, changed int) (map[string]int, error)
	// Nodes returns a fingerprint of the running nodes, which changes when a node leaves or restarts.
	Nodes() string
	// EachLocalChannel calls f for each channel that may have subscribers on this node. f must not block.
	EachLocalChannel(f func(tenant, channel string))
	// Reauthenticate closes the tenants' connections on this node that use one of the protocols, and asks
	// the clients to reconnect. Only a commit function and TenantService.Apply may call it.
	Reauthenticate(tenants map[string]bool, protocols ...codec.Protocol)
	// Broadcast sends a message to the channel's subscribers on this node that use the given protocol.
	Broadcast(tenant, channel string, p codec.Protocol, payload []byte)
	// SendWebhook queues an event for one of the section's webhooks. It does not block.
	SendWebhook(receiver string, e webhook.Direct)
}
