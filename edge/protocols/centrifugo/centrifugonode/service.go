// Package centrifugonode makes the Centrifugo protocol part of a node. It owns the centrifugo section
// of the configuration, and combines the endpoint and the HTTP API into one service.
package centrifugonode

import (
	"hawser/edge/backend/api"
	"hawser/edge/protocols/centrifugo"
	"hawser/edge/protocols/centrifugo/centrifugoapi"
	"hawser/edge/protocols/module"
)

var (
	_ module.Section   = (*Section)(nil)
	_ module.KeySource = (*Section)(nil)
)

// Open implements module.Section.
func (s *Section) Open(h module.Host) (module.Service, error) {
	return module.Service{
		Endpoint: centrifugo.NewEndpoint(s.Tenant, h.Version, h.Verifier, s.ForcePushJoinLeave...),
		Gateway: func(current module.Section) api.Gateway {
			if s := current.(*Section); s.Tenant != "" {
				return centrifugoapi.New(s.Tenant, s.APIKey.Reveal(), h.Cluster.Sessions())
			}
			return nil
		},
	}, nil
}
