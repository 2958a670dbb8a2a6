package clients

import (
	"slices"

	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	"hawser/edge/transport"
	"hawser/edge/transport/admission"
	"hawser/proto/trace"
)

// edgeConfig converts c to the configuration of package transport. The caller sets TLS and
// Fallback.
func edgeConfig(c config.Config) transport.Config {
	e := transport.DefaultConfig()
	e.Engine = c.Edge.Engine
	e.NodeID, e.ClusterID, e.Placement = c.Node.ID, c.Cluster.Name, c.Cluster.Placement
	e.HeaderTimeout, e.CloseTimeout = c.Edge.HeaderTimeout, c.Edge.CloseTimeout
	e.PeekTimeout = c.Edge.ConnectTimeout
	e.RelayStall = max(e.RelayStall, 2*(c.Edge.PingInterval+c.Edge.PongTimeout))
	e.PassHeaders = append(slices.Clone(c.Hooks.Headers), trace.Header, trace.StateHeader)
	e.MaxHeaderBytes = int(c.Edge.MaxHeaderBytes)
	e.MaxMessageBytes, e.MaxFrameBytes = int(c.Edge.MaxMessageBytes), int(c.Edge.MaxFrameBytes)
	e.Compression = c.Edge.Compression == "on"
	e.Limits = limitsOf(c)
	for _, p := range c.Paths {
		e.Paths = append(e.Paths, p.Path)
	}
	e.PublicURLs = c.Cluster.PublicURL != ""
	e.ProxyFrom, e.ForwardedFrom = machine.ParseNetworks(c.Edge.ProxyProtocolFrom), machine.ParseNetworks(c.Edge.ForwardedFrom)
	return e
}

func limitsOf(c config.Config) admission.Limits {
	return admission.Limits{
		MaxConns:      c.Edge.MaxConnections,
		MaxConnsPerIP: c.Edge.MaxConnectionsPerIP,
		AcceptRate:    c.Edge.AcceptRate,
		AcceptBurst:   c.Edge.AcceptBurst,
		Origins:       c.Edge.Origins,
		Open:          c.Auth.AllowAnonymous && config.IsLocal(c.Edge.Listen),
		Hosts:         c.ACMENames(),
	}
}
