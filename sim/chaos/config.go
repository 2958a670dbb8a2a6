package chaos

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/edge/node/config"
	"hawser/sim/clients"
	"hawser/sim/driver"
	"hawser/sim/testbed"
)

// baseConfig returns the configuration shared by all nodes. The user's own channel rules follow those of
// the simulated clients.
func (w *world) baseConfig(user config.Config) (config.Config, error) {
	servers := len(brokerNames)
	if w.programs.Embedded {
		servers = driver.CoreNodes(w.scenario)
	}
	return driver.BaseConfig(w.scenario, user, servers, func(c *config.Config) {
		for _, rule := range user.Rules() {
			c.Channels = append(c.Channels, clients.WithReplicas(rule, servers))
		}
		if w.front != nil {
			w.front.admit(c)
		}
	})
}

// settingsOf returns only the settings that differ from their defaults, so that other
// versions of hawser can read them.
func settingsOf(c config.Config) (testbed.Settings, error) {
	defaults := make(map[string]string)
	for _, k := range config.Keys(config.Default()) {
		defaults[k.Path] = k.Default
	}
	secrets := map[string]config.Secret{
		"auth.hmac_secret":   c.Auth.HMACSecret,
		"auth.resume_secret": c.Auth.ResumeSecret,
		"cluster.join_token": c.Cluster.JoinToken,
		"hooks.token":        c.Hooks.Token,
	}
	settings := testbed.Settings{}
	for _, k := range config.Keys(c) {
		secret, isSecret := secrets[strings.TrimSuffix(k.Path, "_file")]
		switch {
		case k.Default == defaults[k.Path] || isSecret && strings.HasSuffix(k.Path, "_file"):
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
