package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// describeEffect adds to the outcome what has changed between the old record and the view.
func describeEffect(outcome *api.TenantOutcome, name string, old *clusterv1.TenantRecord, view *ring.View) {
	record := ring.FindTenant(view.State.GetTenants(), name)
	before, after := settingsOf(old), settingsOf(record)
	was, now := flattenSettings(before), flattenSettings(after)
	for _, key := range slices.Sorted(maps.Keys(now)) {
		if value, existed := was[key]; !existed {
			outcome.Added = append(outcome.Added, key)
		} else if !reflect.DeepEqual(value, now[key]) {
			outcome.Changed = append(outcome.Changed, key)
		}
		delete(was, key)
	}
	outcome.Removed = slices.Sorted(maps.Keys(was))
	if !ring.IsRegistered(record) {
		return
	}

	warn := func(format string, args ...any) {
		outcome.Warnings = append(outcome.Warnings, fmt.Sprintf(format, args...))
	}
	switch had, has := before.Auth.HasKeys(), after.Auth.HasKeys(); {
	case had && !has:
		warn("tenant %s no longer has signing keys; its tokens are rejected, and tokens that are signed with the node-wide keys are accepted instead", name)
	case !has && !ring.IsRegistered(old):
		warn("tenant %s has no signing keys, so it accepts the tokens that are signed with the node-wide keys", name)
	case !had && has && !old.GetRemoved():
		warn("any clients that are already connected to /ws/%s are disconnected, and need a token that is signed with the tenant's keys", name)
	}
	if before.Pusher.ID != "" && after.Pusher.ID == "" {
		warn("tenant %s no longer has its own Pusher app, so only the configured channel rules protect its private channels and their stored events", name)
	}
	if ring.IsRegistered(old) && before.Pusher.ID == "" && after.Pusher.ID != "" {
		warn(`anyone who has the Pusher key can now subscribe to the channels of tenant %s whose rule has "subscribe: allow", without a token`, name)
	}
	if after.Pool != "" && after.Pool != before.Pool && !view.PoolAccepts(after.Pool) {
		warn("no node in pool %q accepts sessions, so other nodes serve the tenant; run hawser node ls to see the pools", after.Pool)
	}
	if !ring.IsRegistered(old) {
		for _, other := range view.State.GetTenants() {
			if ring.IsRegistered(other) && other.GetName() != name && strings.EqualFold(other.GetName(), name) {
				warn("%s and %s are separate tenants, because names are case-sensitive", name, other.GetName())
				break
			}
		}
	}
}

// findNewWarnings returns the node's warnings about a record that did not apply to the old record.
func (s *Server) findNewWarnings(old, record *clusterv1.TenantRecord) []string {
	list := func(r *clusterv1.TenantRecord) []string {
		if s.deps.Tenants == nil || !ring.IsRegistered(r) {
			return nil
		}
		return s.deps.Tenants.Warnings(tenants.FromRecord(r))
	}
	known := list(old)
	return slices.DeleteFunc(list(record), func(text string) bool { return slices.Contains(known, text) })
}

func settingsOf(r *clusterv1.TenantRecord) tenants.Settings {
	if !ring.IsRegistered(r) {
		return tenants.Settings{}
	}
	return tenants.FromRecord(r).Settings
}

// flattenSettings returns the values by their dotted keys. It omits the suspension, which the
// tenant's state shows, and the identity.
func flattenSettings(s tenants.Settings) map[string]any {
	s.Suspended, s.Reason, s.Identity = false, "", 0
	var fields map[string]any
	convertJSON(json.RawMessage(s.Encode()), &fields)
	flat := make(map[string]any)
	for key, value := range fields {
		section, ok := value.(map[string]any)
		if !ok {
			flat[key] = value
		}
		for inner, value := range section {
			flat[key+"."+inner] = value
		}
	}
	return flat
}
