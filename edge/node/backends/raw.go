package backends

import (
	"cmp"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/protocols/raw"
	"hawser/proto/codec"
)

// RawPaths serves the paths on which clients speak their application's own protocol.
type RawPaths struct {
	*raw.Service
	system *actors.System // set by Attach
}

var (
	_ component.Stager = (*RawPaths)(nil)
	_ component.Closer = (*RawPaths)(nil)
)

// NewRawPaths creates the service and registers its metrics.
func NewRawPaths(env component.Env, b raw.Backend) *RawPaths {
	r := &RawPaths{Service: raw.New(b, rawPathsOf(env.Config()), env.Log)}
	metrics.Register(env.Registry, r.Stats)
	return r
}

// Attach supplies the actor system, which is created with the service's dialects.
func (r *RawPaths) Attach(system *actors.System) {
	r.system = system
	r.Service.Attach(system)
}

// Stage implements component.Stager.
func (r *RawPaths) Stage(next config.Config) (component.Change, error) {
	return component.Change{Commit: func() error {
		r.SetPaths(rawPathsOf(next))
		r.system.ReviewRaw()
		return nil
	}}, nil
}

// rawPathsOf converts the paths of a valid configuration.
func rawPathsOf(c config.Config) (paths raw.Paths) {
	protocols := map[string]codec.Protocol{config.RawText: raw.Text, config.RawBinary: raw.Binary}
	for _, p := range c.Paths {
		payloadOf := func(value string) []byte {
			payload, _ := p.Payload(value) // the configuration is valid
			return payload
		}
		path := raw.Path{
			Pattern:      p.Path,
			Protocol:     protocols[p.Raw],
			Subprotocols: p.Subprotocols,
			HookURL:      p.Hooks,
			Timers:       ports.RawTimers{Login: p.LoginTimeout},
			Heartbeat:    payloadOf(p.Heartbeat),
			AutoReplies:  map[string][]byte{},
		}
		if len(path.Heartbeat) > 0 {
			path.Timers.Heartbeat = cmp.Or(p.HeartbeatInterval, config.DefaultRawHeartbeatInterval)
		}
		for _, r := range p.AutoReplies {
			path.AutoReplies[string(payloadOf(r.Message))] = payloadOf(r.Reply)
		}
		paths = append(paths, path)
	}
	return paths
}
