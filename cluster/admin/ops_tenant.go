package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// Tenants connects the admin API to the node's copy of the tenants.
type Tenants interface {
	// Records returns this node's copy of the records, sorted by name.
	Records() []*clusterv1.TenantRecord
	// Ready returns an error if the node does not have the cluster's tenants yet.
	Ready() error
	// Check reports the settings that the node cannot use, in addition to Tenant.Validate.
	Check(t *tenants.Tenant) error
	// Warnings describes the settings that Check accepts although they may not work as intended.
	Warnings(t *tenants.Tenant) []string
	// Usage returns a tenant's use of the whole cluster, from memory.
	Usage(name string) tenants.Usage
	// Release deletes what remains of a removed tenant's data. It returns an *api.Error if a purge
	// of the name would make data readable again.
	Release(ctx context.Context, name string) error
	// Distribute waits until the committed changes are in effect on the running nodes. It
	// returns the nodes that did not confirm them in time.
	Distribute(ctx context.Context) (pending []string)
}

const (
	defaultTenantPage = 100
	maxTenantPage     = 1000
)

var tenantOperations = []operation{
	{
		id:      "listTenants",
		method:  http.MethodGet,
		path:    "/v1/tenants",
		role:    access.Viewer,
		place:   reading,
		tag:     "tenants",
		summary: "List the tenants with their settings and usage. Secrets are replaced by placeholders.",
		query: []parameter{
			{name: "prefix", kind: "string", text: "Return only the tenants whose names start with this text."},
			{
				name: "state",
				kind: "string",
				enum: []string{api.TenantActive, api.TenantSuspended, api.TenantRemoved},
				text: "Return only the tenants in this state. By default, active and suspended tenants are returned.",
			},
			{name: "after", kind: "string", text: "The value of \"next\" in the previous page."},
			{
				name: "limit",
				kind: "integer",
				text: "The maximum number of tenants to return. " +
					"The default is 100, and values above 1000 are treated as 1000.",
			},
		},
		output: api.Tenants{},
		serve:  (*Server).listTenants,
	},
	{
		id:      "addTenant",
		method:  http.MethodPost,
		path:    "/v1/tenants",
		role:    access.Admin,
		place:   onLeader,
		tag:     "tenants",
		summary: "Register a tenant. The request fails if the tenant exists.",
		input:   api.AddTenant{},
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).addTenant,
	},
	{
		id:      "getTenant",
		method:  http.MethodGet,
		path:    "/v1/tenants/{tenant}",
		role:    access.Viewer,
		place:   reading,
		tag:     "tenants",
		summary: "Get a tenant's settings and usage. Secrets are replaced by placeholders.",
		output:  api.Tenant{},
		serve:   (*Server).getTenant,
	},
	{
		id:     "putTenant",
		method: http.MethodPut,
		path:   "/v1/tenants/{tenant}",
		role:   access.Admin,
		place:  onLeader,
		tag:    "tenants",
		summary: "Register a tenant or replace all of its settings. " +
			"A suspended tenant stays suspended unless the settings include \"suspended\".",
		input:   api.TenantSettings{},
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).putTenant,
	},
	{
		id:     "patchTenant",
		method: http.MethodPatch,
		path:   "/v1/tenants/{tenant}",
		role:   access.Admin,
		place:  onLeader,
		tag:    "tenants",
		summary: "Change some of a tenant's settings with a JSON merge patch (RFC 7396). " +
			"A null value removes a setting, and a list replaces the whole list.",
		query:   []parameter{paramRevoke},
		input:   api.TenantSettings{},
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).patchTenant,
	},
	{
		id:     "deleteTenant",
		method: http.MethodDelete,
		path:   "/v1/tenants/{tenant}",
		role:   access.Admin,
		place:  onLeader,
		tag:    "tenants",
		summary: "Remove a tenant and its data. Clients that use its name are rejected until the name is registered " +
			"again or purged.",
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).deleteTenant,
	},
	{
		id:      "suspendTenant",
		method:  http.MethodPost,
		path:    "/v1/tenants/{tenant}/suspend",
		role:    access.Operator,
		place:   onLeader,
		tag:     "tenants",
		summary: "Disconnect a tenant's clients and reject new ones. The tenant's settings and data are kept.",
		input:   api.Note{},
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).suspendTenant,
	},
	{
		id:      "resumeTenant",
		method:  http.MethodPost,
		path:    "/v1/tenants/{tenant}/resume",
		role:    access.Operator,
		place:   onLeader,
		tag:     "tenants",
		summary: "End the suspension of a tenant.",
		input:   api.Note{},
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).resumeTenant,
	},
	{
		id:      "purgeTenant",
		method:  http.MethodPost,
		path:    "/v1/tenants/{tenant}/purge",
		role:    access.Admin,
		place:   onLeader,
		tag:     "tenants",
		summary: "Delete the record of a removed tenant. The node-wide settings then apply to its name.",
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).purgeTenant,
	},
	{
		id:     "matchTenant",
		method: http.MethodPost,
		path:   "/v1/tenants/{tenant}/match",
		role:   access.Admin,
		place:  onLeader,
		tag:    "tenants",
		summary: "Declare that a tenant is the same customer as the tenant of that name in a linked region, " +
			"so that the regions share its data.",
		input:   api.MatchTenant{},
		output:  api.TenantOutcome{},
		command: true,
		serve:   (*Server).matchTenant,
	},
	{
		id:     "exportTenants",
		method: http.MethodPost,
		path:   "/v1/tenants-export",
		role:   access.Admin,
		place:  onLeader,
		tag:    "tenants",
		summary: "Download all tenants for a backup. The response contains their secrets, " +
			"so the request is recorded in the audit log.",
		query: []parameter{{name: "tenant", kind: "string", text: "Export only this tenant."}},
		media: mediaSnapshot,
		serve: (*Server).exportTenants,
	},
	{
		id:     "importTenants",
		method: http.MethodPost,
		path:   "/v1/tenants-import",
		role:   access.Admin,
		place:  onLeader,
		tag:    "tenants",
		summary: "Restore the tenants in an export, and keep all other tenants. " +
			"The request fails if one of the names belongs to a tenant that was registered separately.",
		inputMedia: mediaSnapshot,
		output:     api.TenantOutcome{},
		dry:        true,
		serve:      (*Server).importTenants,
	},
}

// tenantRecords returns the records for a read. The view of a stale read has only their hash, and
// may be older than the node's copy: a change reaches the copy without waiting for the ring.
func (c *call) tenantRecords() ([]*clusterv1.TenantRecord, error) {
	state, local := c.view.State, c.s.deps.Tenants
	if c.source.Consistency != placement.Stale.String() || local == nil {
		return state.GetTenants(), nil
	}
	if err := local.Ready(); err != nil && state.GetTenantsHash() != 0 {
		return nil, api.Errorf(api.ReasonUnavailable, "%v", err)
	}
	return local.Records(), nil
}

func (s *Server) listTenants(c *call) (any, error) {
	records, err := c.tenantRecords()
	if err != nil {
		return nil, err
	}
	prefix, state, after := c.param("prefix"), c.param("state"), c.param("after")
	limit := int(min(cmp.Or(c.uintParam("limit"), defaultTenantPage), maxTenantPage))
	page := &api.Tenants{Tenants: []api.Tenant{}, Source: c.source}
	for _, r := range records {
		if !strings.HasPrefix(r.GetName(), prefix) || !matchesState(r, state) {
			continue
		}
		page.Total++
		switch {
		case r.GetName() <= after:
		case len(page.Tenants) < limit:
			page.Tenants = append(page.Tenants, *s.describeTenant(r))
		default:
			page.Next = page.Tenants[limit-1].Name
		}
	}
	return page, nil
}

func (s *Server) getTenant(c *call) (any, error) {
	records, err := c.tenantRecords()
	if err != nil {
		return nil, err
	}
	r := ring.FindTenant(records, c.r.PathValue("tenant"))
	if r == nil {
		return nil, tenantNotFound(c.r.PathValue("tenant"))
	}
	c.w.Header().Set("ETag", `"`+strconv.FormatUint(r.GetModifyIndex(), 10)+`"`)
	return s.describeTenant(r), nil
}

func tenantNotFound(name string) error {
	return api.Errorf(api.ReasonNotFound, "tenant %q not found; run hawser tenant ls to see the registered tenants",
		access.Clip(name))
}

// tenantNotRegistered is like tenantNotFound, but recognizes the record of a removed tenant.
func tenantNotRegistered(name string, r *clusterv1.TenantRecord) error {
	if !r.GetRemoved() {
		return tenantNotFound(name)
	}
	return api.Errorf(api.ReasonNotFound,
		"tenant %s has been removed; run hawser tenant add %[1]s to register the name as a new tenant", name)
}

func stateOf(r *clusterv1.TenantRecord) string {
	switch {
	case r.GetRemoved():
		return api.TenantRemoved
	case tenants.FromRecord(r).Suspended:
		return api.TenantSuspended
	}
	return api.TenantActive
}

// matchesState reports whether a tenant is in the given state. An empty state matches every
// tenant that has not been removed.
func matchesState(r *clusterv1.TenantRecord, state string) bool {
	if state == "" {
		return !r.GetRemoved()
	}
	return stateOf(r) == state
}

// describeTenant converts a record to its API form, which has no secrets.
func (s *Server) describeTenant(r *clusterv1.TenantRecord) *api.Tenant {
	t := &api.Tenant{
		Name:        r.GetName(),
		State:       stateOf(r),
		Created:     time.UnixMilli(r.GetCreatedMs()).UTC(),
		ModifyIndex: r.GetModifyIndex(),
		Settings:    api.TenantSettings{},
		Differences: s.findDifferences(r),
	}
	if r.GetRemoved() {
		return t
	}
	convertJSON(tenants.FromRecord(r).Redact(r.GetSalt()), &t.Settings)
	delete(t.Settings, identityKey)
	if s.deps.Tenants != nil {
		convertJSON(s.deps.Tenants.Usage(r.GetName()), &t.Usage)
	}
	return t
}

// convertJSON copies a value into another type that has the same JSON form.
func convertJSON(from, into any) {
	data, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		panic(fmt.Sprintf("admin: cannot convert %T to %T: %v", from, into, err))
	}
}
