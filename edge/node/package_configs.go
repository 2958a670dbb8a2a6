package node

import (
	"log/slog"
	"net/netip"
	"slices"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/embedded"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/proto/trace"
)

// actorsConfig converts c to the configuration of package actors.
func actorsConfig(c config.Config) actors.Config {
	a := actors.DefaultConfig()
	a.Node = c.Node.ID
	a.Shards = c.Edge.Shards
	a.PingInterval, a.PongTimeout, a.ConnectTimeout = c.Edge.PingInterval, c.Edge.PongTimeout, c.Edge.ConnectTimeout
	a.ResumeWindow = c.Auth.ResumeWindow
	a.OutboxBytes, a.OutboxTotalBytes = int(c.Edge.OutboxBytes), int(c.Edge.OutboxTotalBytes)
	a.RecoveryBytes = int(c.Edge.RecoveryBytes)
	a.HotBytes, a.HotTotalBytes = int(c.Edge.HotBytes), int(c.Edge.HotTotalBytes)
	a.Linger = c.NATS.InterestLinger
	a.MaxMessageBytes, a.MaxChannels, a.MaxRPCInFlight = int(c.Edge.MaxMessageBytes), c.Edge.MaxChannels, c.Edge.MaxRPCInFlight
	a.RateMessages, a.RateBurst, a.RateBytes = c.Edge.RateMessages, c.Edge.RateBurst, int(c.Edge.RateBytes)
	a.Rules, a.ConnectByApp = c.EffectiveRules(), c.Hooks.Connect
	for _, p := range c.Paths {
		a.Paths = append(a.Paths, actors.Path{Pattern: p.Path, Channels: p.Channels, MaxChannels: p.MaxChannels,
			RateMessages: p.RateMessages, RateBurst: p.RateBurst, RateBytes: int(p.RateBytes)})
	}
	return a
}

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
	e.RequireStreamSecret = c.Edge.StreamSecret == "required"
	e.MaxHeaderBytes = int(c.Edge.MaxHeaderBytes)
	e.MaxMessageBytes, e.MaxFrameBytes = int(c.Edge.MaxMessageBytes), int(c.Edge.MaxFrameBytes)
	e.Compression = c.Edge.Compression == "on"
	e.Limits = limitsOf(c)
	for _, p := range c.Paths {
		e.Paths = append(e.Paths, p.Path)
	}
	e.PublicURLs = c.Cluster.PublicURL != ""
	e.ProxyFrom, e.ForwardedFrom = parseNetworks(c.Edge.ProxyProtocolFrom), parseNetworks(c.Edge.ForwardedFrom)
	return e
}

// parseNetworks parses a list of networks that Validate has already checked.
func parseNetworks(all []string) (parsed []netip.Prefix) {
	for _, network := range all {
		p, err := config.ParseNetwork(network)
		if err != nil {
			panic("node: " + err.Error())
		}
		parsed = append(parsed, p)
	}
	return parsed
}

// encoderOf returns the frame encoder that all connections share.
func encoderOf(c config.Config) message.Encoder {
	return message.Encoder{CompressMinBytes: int(c.Edge.CompressionMinBytes)}
}

func limitsOf(c config.Config) admission.Limits {
	return admission.Limits{MaxConns: c.Edge.MaxConnections, MaxConnsPerIP: c.Edge.MaxConnectionsPerIP,
		AcceptRate: c.Edge.AcceptRate, AcceptBurst: c.Edge.AcceptBurst, Origins: c.Edge.Origins,
		Open: c.Auth.AllowAnonymous && config.IsLocal(c.Edge.Listen), Hosts: c.ACMENames()}
}

// fabricConfig converts c to the configuration of package fabric.
func fabricConfig(c config.Config, log *slog.Logger, m *metrics.Metrics) fabric.Config {
	f := fabric.DefaultConfig()
	f.NodeID, f.Prefix, f.URL = c.Node.ID, c.NATS.Prefix, c.NATS.URL
	f.CredentialsFile, f.User = c.NATS.CredentialsFile, c.NATS.User
	f.Password, f.Token = c.NATS.Password.Reveal(), c.NATS.Token.Reveal()
	if c.NATS.URL != "" { // for the embedded server, see Node.natsTLS
		f.TLS.CAFile, f.TLS.CertFile, f.TLS.KeyFile = c.NATS.TLSCAFile, c.NATS.TLSCertFile, c.NATS.TLSKeyFile
	}
	f.JetStreamDomain = c.NATS.JetStreamDomain
	f.RPCTimeout, f.InterestLinger, f.DataConns = c.NATS.RPCTimeout, c.NATS.InterestLinger, c.NATS.DataConnections
	f.PendingRequests, f.MaxInterests = c.NATS.MaxRequests, c.NATS.MaxSubscriptions
	f.PendingPublishes, f.PendingPublishBytes = c.NATS.PublishQueue, int(c.NATS.PublishQueueBytes)
	f.FetchRate, f.PendingFetches = c.NATS.HistoryRate, c.NATS.HistoryQueue
	f.RecoveryMessages, f.RecoveryBytes = c.Edge.RecoveryMessages, max(int(c.Edge.RecoveryBytes), 1)
	f.Embedded = embedded.Config{
		Listen: c.NATS.Listen, Advertise: c.NATSHost(), ServerName: c.Node.ID, JetStream: c.NATS.JetStream, StoreDir: c.Node.DataDir,
		AcceptFreshStore: c.NATS.AcceptFreshStore, MaxMemoryBytes: int64(c.NATS.MaxMemory), MaxStoreBytes: int64(c.NATS.MaxStore),
		SyncInterval: c.NATS.SyncInterval,
		Cluster:      embedded.Cluster{Name: c.NATS.Cluster(), Listen: c.NATS.ClusterListen, Advertise: c.NATSRoute(), Routes: c.NATS.Routes, Discovered: len(c.NATS.Routes) == 0},
	}
	f.Classes = c.Classes()
	f.Logger, f.OnCanary = log, m.Canary
	return f
}

// SimulatorConfigs converts c to the configurations of packages actors and fabric. The simulator uses
// it to run those packages without a Node.
func SimulatorConfigs(c config.Config) (actors.Config, fabric.Config) {
	f := fabricConfig(c, slog.New(slog.DiscardHandler), new(metrics.Metrics))
	f.OnCanary = nil
	return actorsConfig(c), f
}

// certificateFiles lists the certificate files that c can refer to.
func certificateFiles(c config.Config) []host.CertificateFile {
	return []host.CertificateFile{
		{Setting: "cluster.tls_cert_file", Path: c.Cluster.TLSCertFile},
		{Setting: "cluster.tls_ca_file", Path: c.Cluster.TLSCAFile, IsCA: true},
		{Setting: "admin.tls_cert_file", Path: c.Admin.TLSCertFile},
		{Setting: "admin.tls_client_ca_file", Path: c.Admin.TLSClientCAFile, IsCA: true},
		{Setting: "edge.tls_cert_file", Path: c.Edge.TLSCertFile},
		{Setting: "nats.tls_cert_file", Path: c.NATS.TLSCertFile},
		{Setting: "applications.tls_cert_file", Path: c.Applications.TLSCertFile},
		{Setting: "nats.tls_ca_file", Path: c.NATS.TLSCAFile, IsCA: true},
	}
}
