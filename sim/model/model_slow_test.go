//go:build slow

package model

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/sim/scenario"
)

// TestSameSeed verifies that runs are deterministic, which replay and shrinking depend on.
func TestSameSeed(t *testing.T) {
	s := parse(t, small+"random rate=6/m\nlength 90s\nsettle 20s\n")
	digests := make(map[string]uint64)
	for seed := range seeds(t, 20) {
		first, second := rehearse(t, s, seed, mutant{}).Digest, rehearse(t, s, seed, mutant{}).Digest
		if first != second {
			t.Errorf("seed %d: got the events %s and %s, want the same twice", seed, first, second)
		}
		if other, known := digests[first]; known {
			t.Errorf("seeds %d and %d had the same events", other, seed)
		}
		digests[first] = seed
	}
}

// TestFaults runs each verb of this tier in a separate scenario.
func TestFaults(t *testing.T) {
	steps := map[string]string{
		"crash": "crash random for 15s|crash random power for 15s|crash random disk=empty for 15s",
		"cut": "cut random <-> others for 20s|cut random -> others for 10s|cut random <-> clients for 20s|cut " +
			"leader <-> others nats for 20s",
		"throttle":     "throttle random <-> clients for 20s",
		"nats-stop":    "nats-stop for 15s",
		"drain":        "drain n2 for 20s",
		"deploy":       "deploy gap=2s",
		"join":         "join",
		"leave":        "leave n3",
		"slow-pongs":   "slow-pongs n2 for 20s",
		"weight":       "weight n2 to=20",
		"rebalance":    "weight n2 to=20\nat 30s rebalance",
		"drop-clients": "drop-clients 50%|drop-clients 50% how=silent",
	}
	for _, v := range scenario.Verbs {
		if !v.In(scenario.S0) {
			continue
		}
		text := steps[v.Name]
		if text == "" {
			text = v.Swarm
		}
		if text == "" {
			text = v.Name
		}
		for i, step := range strings.Split(text, "|") {
			t.Run(fmt.Sprintf("%s-%d", v.Name, i), func(t *testing.T) {
				s := parse(t, small+"at 10s "+step+"\nlength 70s\nsettle 40s\n")
				for seed := range seeds(t, 3) {
					clean(t, rehearse(t, s, seed, mutant{}))
				}
			})
		}
	}
}

// TestHostile verifies that clients that violate the protocol do not affect other clients.
func TestHostile(t *testing.T) {
	for _, kind := range []string{"no-backoff", "slow-reader", "never-pong", "twin-session"} {
		t.Run(kind, func(t *testing.T) {
			s := parse(t, small+"at 20s crash random for 15s\nlength 80s\nsettle 40s\n")
			s.Clients = append(s.Clients, scenario.ClientGroup{
				Count:    6,
				Kind:     kind,
				Channels: 2,
				Each:     2,
				History:  true,
			})
			for seed := range seeds(t, 3) {
				clean(t, rehearse(t, s, seed, mutant{}))
			}
		})
	}
}

// TestMutants introduces one bug at a time and verifies that the checkers detect it.
func TestMutants(t *testing.T) {
	once := 0
	for _, c := range []struct {
		name   string
		mutant mutant
		breaks []string // at least one of these invariants must be violated
	}{
		{"a publication is dropped between fabric and actors", mutant{lose: func(_ string, seq uint64) bool {
			once++
			return seq > 0 && once%500 == 0
		}}, []string{"I1", "I2"}},
		{"clients come back without their positions", mutant{forgetful: true}, []string{"I1", "I2"}},
		{"clients take what they have read before", mutant{gullible: true}, []string{"I3", "I4"}},
		{"nodes do not count each close", mutant{uncounted: true}, []string{"I7"}},
		{"nodes keep quiet about what they have lost", mutant{silentLoss: true}, []string{"I1", "I2"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := parse(t, small+"at 10s drop-clients all how=silent\nat 50s crash random for 10s\n"+
				"at 70s purge-stream\nat 80s deploy gap=1s\nlength 3m\nsettle 40s\n")
			var broken []string
			for seed := range uint64(20) {
				for _, check := range rehearse(t, s, seed, c.mutant).Checks {
					if check.Count > 0 {
						broken = append(broken, check.ID)
					}
				}
				if slices.ContainsFunc(c.breaks, func(id string) bool { return slices.Contains(broken, id) }) {
					return
				}
			}
			t.Errorf("20 seeds broke %v: want one of %v", broken, c.breaks)
		})
	}
}
