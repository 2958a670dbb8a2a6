package sessions

import (
	"hawser/actors"
	"hawser/edge/node/config"
	"hawser/edge/transport/message"
	"hawser/proto/support/memlimit"
)

// ActorsConfig converts c to the configuration of package actors.
func ActorsConfig(c config.Config) actors.Config {
	a := actors.DefaultConfig()
	a.Node = c.Node.ID
	a.Shards = c.Edge.Shards
	a.PingInterval, a.PongTimeout, a.ConnectTimeout = c.Edge.PingInterval, c.Edge.PongTimeout, c.Edge.ConnectTimeout
	a.ResumeWindow = c.Auth.ResumeWindow
	outboxTotal, hotTotal := c.Edge.TotalBytes(memlimit.NodeBytes())
	a.OutboxBytes, a.OutboxTotalBytes = int(c.Edge.OutboxBytes), int(outboxTotal)
	a.RecoveryBytes = int(c.Edge.RecoveryBytes)
	a.HotBytes, a.HotTotalBytes = int(c.Edge.HotBytes), int(hotTotal)
	a.Linger = c.NATS.InterestLinger
	a.MaxMessageBytes, a.MaxChannels, a.MaxRPCInFlight = int(c.Edge.MaxMessageBytes), c.Edge.MaxChannels, c.Edge.MaxRPCInFlight
	a.RateMessages, a.RateBurst, a.RateBytes = c.Edge.RateMessages, c.Edge.RateBurst, int(c.Edge.RateBytes)
	a.Rules, a.ConnectByApp = c.EffectiveRules(), c.Hooks.Connect
	for _, p := range c.Paths {
		a.Paths = append(a.Paths, actors.Path{
			Pattern:      p.Path,
			Channels:     p.Channels,
			MaxChannels:  p.MaxChannels,
			RateMessages: p.RateMessages,
			RateBurst:    p.RateBurst,
			RateBytes:    int(p.RateBytes),
		})
	}
	return a
}

// encoderOf returns the frame encoder that all connections share.
func encoderOf(c config.Config) message.Encoder {
	return message.Encoder{CompressMinBytes: int(c.Edge.CompressionMinBytes)}
}
