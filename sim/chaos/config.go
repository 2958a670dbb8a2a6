package chaos

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/testbed"
)

// baseConfig returns the configuration shared by all nodes. It sets the replica count
// explicitly, because nodes connect through proxies and cannot count the NATS servers.
func (w *world) baseConfig(user config.Config) (config.Config, error) {
	servers := len(brokerNames)
	if w.programs.Embedded {
		servers = w.scenario.Nodes
	}
	return driver.BaseConfig(w.scenario, user, min(3, servers), func(c *config.Config) {
		c.Node = user.Node
		c.Node.LogFormat, c.Node.LogLevel = "json", "info"
	})
}

// settingsOf returns only the settings that differ from their defaults, so that other
// versions of hawser can read them.
func settingsOf(c config.Config) (testbed.Settings, error) {
	defaults := make(map[string]string)
	for _, k := range config.Keys(config.Default()) {
		defaults[k.Path] = k.Default
	}
	secrets := map[string]config.Secret{"auth.resume_secret": c.Auth.ResumeSecret, "cluster.join_token": c.Cluster.JoinToken}
	settings := testbed.Settings{}
	for _, k := range config.Keys(c) {
		secret, isSecret := secrets[k.Path]
		switch {
		case k.Default == defaults[k.Path] || strings.HasSuffix(k.Path, "_secret_file") || strings.HasSuffix(k.Path, "_token_file"):
		case isSecret:
			settings[k.Path] = secret.Reveal()
		case !strings.Contains(k.Path, "."): // a top-level list, such as "channels"
			var list any
			if err := yaml.Unmarshal([]byte(k.Default), &list); err != nil {
				return nil, fmt.Errorf("chaos: %s: %w", k.Path, err)
			}
			settings[k.Path] = list
		case k.IsList():
			settings[k.Path] = strings.Split(k.Default, ",")
		default:
			settings[k.Path] = k.Default
		}
	}
	return settings, nil
}
