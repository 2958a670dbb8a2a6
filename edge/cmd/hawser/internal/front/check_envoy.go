package front

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// envoyDefaultLimit is the default value of Envoy's circuit breaker limits (see
// circuit_breaker.proto).
const envoyDefaultLimit = 1024

// checkEnvoyLimits reports the static Envoy clusters that serve clients but still have the
// default circuit breaker limits. If the file has no inline route for clients, it checks
// every cluster except the xDS cluster.
func checkEnvoyLimits(text string) (found []Finding) {
	var file any
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		return []Finding{{0, "cannot check the circuit breakers: " + err.Error()}}
	}
	routed, control := clientClusters(file), findAll(findAll(file, "envoy_grpc"), "cluster_name")
	for _, cluster := range sequenceItems(mappingValue(mappingValue(file, "static_resources"), "clusters")) {
		name, _ := mappingValue(cluster, "name").(string)
		if slices.Contains(control, any(name)) || len(routed) > 0 && !slices.Contains(routed, any(name)) {
			continue
		}
		if low := lowThresholds(cluster); low != nil {
			found = append(found, Finding{0, fmt.Sprintf("cluster %s accepts at most %d clients: raise %s in circuit_breakers.thresholds",
				name, envoyDefaultLimit, strings.Join(low, ", "))})
		}
	}
	return found
}

// clientClusters returns the names of the Envoy clusters that a request for /ws/ can be
// routed to.
func clientClusters(file any) (names []any) {
	const path = "/ws/"
	for _, routes := range findAll(file, "routes") {
		for _, route := range sequenceItems(routes) {
			match, _ := mappingValue(route, "match").(map[string]any)
			prefix, _ := match["prefix"].(string) // empty if the route does not match by prefix; such a route is assumed to match
			covers := strings.HasPrefix(path, prefix)
			if !covers && !strings.HasPrefix(prefix, path) {
				continue
			}
			action := mappingValue(route, "route")
			names = slices.Concat(names, findAll(action, "cluster"), findAll(mappingValue(action, "weighted_clusters"), "name"))
			if covers && prefix != "" && len(match) == 1 {
				break // this route catches all client requests, so later routes never receive any
			}
		}
	}
	return names
}

// lowThresholds returns the names of the circuit breaker limits that have not been raised
// above Envoy's default. It considers only the thresholds for the cluster's default routing
// priority.
func lowThresholds(cluster any) (low []string) {
	var limits any
	for _, t := range sequenceItems(mappingValue(mappingValue(cluster, "circuit_breakers"), "thresholds")) {
		if priority := mappingValue(t, "priority"); limits == nil && (priority == nil || strings.EqualFold(fmt.Sprint(priority), "default")) {
			limits = t
		}
	}
	for _, name := range []string{"max_connections", "max_pending_requests", "max_requests"} {
		if value, _ := strconv.ParseFloat(fmt.Sprint(mappingValue(limits, name)), 64); value <= envoyDefaultLimit {
			low = append(low, name)
		}
	}
	return low
}

// mappingValue returns the value of key in the mapping v, or nil if there is none.
func mappingValue(v any, key string) any {
	m, _ := v.(map[string]any)
	return m[key]
}

// sequenceItems returns the elements of v, or nil if v is not a sequence.
func sequenceItems(v any) []any {
	list, _ := v.([]any)
	return list
}

// findAll returns the values of a key at any depth of v.
func findAll(v any, key string) (values []any) {
	m, _ := v.(map[string]any)
	for k, child := range m {
		if k == key {
			values = append(values, child)
		} else {
			values = append(values, findAll(child, key)...)
		}
	}
	for _, child := range sequenceItems(v) {
		values = append(values, findAll(child, key)...)
	}
	return values
}
