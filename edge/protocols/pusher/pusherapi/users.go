package pusherapi

import (
	"hawser/edge/protocols/pusher"
	appv1 "hawser/proto/app/v1"
)

// user is an element of the response to GET /channels/NAME/users.
type user struct {
	ID string `json:"id"`
}

// listUsers serves GET /channels/NAME/users.
func (c *call) listUsers() (any, error) {
	if pusher.KindOf(c.argument) != pusher.Presence {
		return nil, badRequest("users can be listed only for presence channels")
	}
	if err := checkChannel(c.argument); err != nil {
		return nil, err
	}
	ids, err := c.gateway.Cluster.Users(c.Context(), c.app.Tenant, c.argument)
	if err != nil {
		return nil, err
	}
	users := make([]user, len(ids))
	for i, id := range ids {
		users[i].ID = id
	}
	return map[string]any{"users": users}, nil
}

// terminateConnections serves POST /users/ID/terminate_connections. Like Reverb, it includes the
// members of presence channels, because Laravel Echo does not sign in.
func (c *call) terminateConnections() (any, error) {
	if _, err := c.Do(&appv1.DisconnectRequest{User: c.argument}); err != nil {
		return nil, err
	}
	return struct{}{}, c.gateway.Cluster.KickMembers(c.Context(), c.app.Tenant, c.argument)
}

// countConnections serves GET /connections, which Reverb has added to the protocol.
func (c *call) countConnections() (any, error) {
	n, err := c.gateway.Cluster.Connections(c.Context(), c.app.Tenant)
	return map[string]int{"connections": n}, err
}
