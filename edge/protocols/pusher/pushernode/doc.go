// Package pushernode makes the Pusher Channels protocol part of a node. It owns the pusher section of
// the configuration, with the channel rules and webhooks that the section implies, and combines the
// endpoint, the HTTP API and the subscription counter into one service. That service also runs the
// apps of registered tenants.
package pushernode
