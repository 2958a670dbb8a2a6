package node

import (
	"hawser/actors/ports"
	"hawser/edge/node/config"
	"hawser/edge/protocols"
	"hawser/edge/protocols/centrifugo"
	"hawser/edge/protocols/pusher"
)

// openProtocols creates the endpoints for the client protocols of other products. An endpoint exists
// even while its protocol is turned off.
func (n *Node) openProtocols(cfg config.Config) {
	n.endpoints = []protocols.Endpoint{pusher.New(&n.pusherApps, n.pusherObserver()), centrifugo.NewEndpoint(cfg.Centrifugo.Tenant, Version(), n.verifier, cfg.Centrifugo.ForcePushJoinLeave...)}
}

// dialects returns the dialects of all endpoints.
func (n *Node) dialects() (all []ports.Dialect) {
	for _, e := range n.endpoints {
		all = append(all, e.Dialects()...)
	}
	return all
}
