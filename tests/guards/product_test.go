//go:build slow

package guards

import (
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/tenants"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/tests/harness"
)

// outsideMatrix lists the features that are neither an entrance nor a guard, by the reason.
var outsideMatrix = map[string][]string{
	"only operators, nodes and load balancers use the port": {
		"listener admin.listen",
		"listener cluster.listen",
		"listener nats.cluster_listen",
		"listener edge.balancer_listen",
		"listener acme.http_listen",
	},
	"it is another encoding of the commands of a protocol in the matrix": {"protocol proto", "protocol typed",
		"protocol centrifugo-proto"},
	"it reports a malformed message, a failure or a move, and refuses no permission": {
		"cause protocol_error", "cause wrong_data_type", "cause bad_utf8", "cause bad_request", "cause internal",
		"cause shutdown", "cause moved", "cause pong_timeout", "cause connect_timeout", "cause replaced",
		"cause auth_unavailable", "cause missed_publications",
	},
	"it protects the node from one connection, whatever the client may do": {"cause too_big", "cause overload",
		"cause slow_consumer", "cause rate_limited"},
	"it takes the same path as a suspension, and package tests/tenants tests it": {"cause tenant_removed"},
	"the streams enforce it behind all entrances": {"tenant limit history_bytes",
		"tenant limit state_bytes"},
	"it refuses nothing": {"tenant setting reason", "tenant setting pool", "tenant setting webhooks"},
}

// TestMatrixCoversTheProduct checks that each feature that may be an entrance or a guard is claimed
// by a row, a column or outsideMatrix.
func TestMatrixCoversTheProduct(t *testing.T) {
	claimed := slices.Concat(slices.Collect(maps.Values(outsideMatrix))...)
	for _, g := range guards {
		claimed = append(claimed, g.covers...)
	}
	for _, r := range rounds {
		for _, e := range r.entrances {
			claimed = append(claimed, e.covers...)
		}
	}
	features := slices.Concat(findEntrances(t), findGuards())
	for _, f := range features {
		if !slices.Contains(claimed, f) {
			t.Errorf(
				"the matrix does not cover %q; add an entrance or a guard that covers it, or add it to outsideMatrix",
				f)
		}
	}
	for _, f := range claimed {
		if !slices.Contains(features, f) {
			t.Errorf("the matrix covers %q, which the product does not have", f)
		}
	}
}

// These expressions match a method of protocols.Endpoint and of api.Gateway.
var entranceMethods = map[string]*regexp.Regexp{
	"endpoint": regexp.MustCompile(`(?m)^func \(.*\) Dialects\(\) \[\]ports\.Dialect`),
	"gateway":  regexp.MustCompile(`(?m)^func \(.*\) Authenticate\(.*\) \(\*api\.Key, error\)`),
}

func findEntrances(t *testing.T) (all []string) {
	for p := range codec.Protocols() {
		all = append(all, "protocol "+p.Name())
	}
	for section := range reflect.TypeFor[config.Config]().Fields() {
		if section.Type.Kind() != reflect.Struct {
			continue
		}
		for f := range section.Type.Fields() {
			if key := keyOf(f, "yaml"); strings.HasSuffix(key, "listen") {
				all = append(all, "listener "+keyOf(section, "yaml")+"."+key)
			}
		}
	}
	must(t, harness.WalkFiles(func(name string) error {
		if !strings.HasPrefix(name, "edge/") || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		source := harness.MustRead(t, harness.FromRoot(name))
		for kind, method := range entranceMethods {
			if method.MatchString(source) {
				all = append(all, kind+" "+path.Base(path.Dir(name)))
			}
		}
		return nil
	}))
	return all
}

func findGuards() (all []string) {
	for _, c := range cause.All() {
		if c.Who == cause.Server {
			all = append(all, "cause "+c.Name)
		}
	}
	for f := range reflect.TypeFor[config.ChannelRule]().Fields() {
		if f.Type == reflect.TypeFor[channelrule.Access]() {
			for access := range strings.SplitSeq(f.Tag.Get("enum"), ",") {
				all = append(all, "access "+access)
			}
		}
	}
	for f := range reflect.TypeFor[tenants.Limits]().Fields() {
		all = append(all, "tenant limit "+keyOf(f, "json"))
	}
	for f := range reflect.TypeFor[tenants.Settings]().Fields() {
		if f.Name != "Limits" {
			all = append(all, "tenant setting "+keyOf(f, "json"))
		}
	}
	return all
}

func keyOf(f reflect.StructField, tag string) string {
	key, _, _ := strings.Cut(f.Tag.Get(tag), ",")
	return key
}
