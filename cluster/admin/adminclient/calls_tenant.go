package adminclient

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"hawser/cluster/admin/api"
)

func tenantPath(name, rest string) string { return "/v1/tenants/" + url.PathEscape(name) + rest }

// TenantQuery selects one page of tenants.
type TenantQuery struct {
	Prefix string // only names that start with this text
	State  string // only tenants in this state; by default, active and suspended tenants
	After  string // api.Tenants.Next of the previous page
	Limit  int    // the default is 100, and the maximum is 1000
}

// Tenants returns one page of tenants.
func (c *Client) Tenants(ctx context.Context, q TenantQuery, opts ...Option) (*api.Tenants, error) {
	query := url.Values{}
	for name, value := range map[string]string{"prefix": q.Prefix, "state": q.State, "after": q.After} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Limit > 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	return call[api.Tenants](ctx, c, get, "/v1/tenants", query, nil, opts)
}

// Tenant returns a registered or removed tenant.
func (c *Client) Tenant(ctx context.Context, name string, opts ...Option) (*api.Tenant, error) {
	return call[api.Tenant](ctx, c, get, tenantPath(name, ""), nil, nil, opts)
}

// AddTenant registers a tenant, and fails if it exists. In this method, PutTenant and PatchTenant,
// the settings are an api.TenantSettings or any other value that encodes as a JSON object.
func (c *Client) AddTenant(ctx context.Context, name string, settings any, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, post, "/v1/tenants", nil, map[string]any{"name": name, "settings": settings}, opts)
}

// PutTenant registers a tenant or replaces all of its settings.
func (c *Client) PutTenant(ctx context.Context, name string, settings any, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, put, tenantPath(name, ""), nil, settings, opts)
}

// PatchTenant changes a tenant's settings with a JSON merge patch (RFC 7396). To change an element
// of a list, read the tenant, edit the list, and send it with the IfMatch option.
func (c *Client) PatchTenant(ctx context.Context, name string, patch any, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, http.MethodPatch, tenantPath(name, ""), nil, patch, opts)
}

// SuspendTenant disconnects a tenant's clients and rejects new ones. The tenant's data is kept.
func (c *Client) SuspendTenant(ctx context.Context, name, reason string, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, post, tenantPath(name, "/suspend"), nil, api.Note{Reason: reason}, opts)
}

// ResumeTenant ends a suspension.
func (c *Client) ResumeTenant(ctx context.Context, name string, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, post, tenantPath(name, "/resume"), nil, nil, opts)
}

// DeleteTenant removes a tenant and its data. Clients that use its name are rejected afterward.
func (c *Client) DeleteTenant(ctx context.Context, name string, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, del, tenantPath(name, ""), nil, nil, opts)
}

// PurgeTenant deletes the record of a removed tenant. The node-wide settings then apply to its name.
func (c *Client) PurgeTenant(ctx context.Context, name string, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, post, tenantPath(name, "/purge"), nil, nil, opts)
}

// MatchTenant declares that a tenant is the same as the tenant of that name in a linked region.
func (c *Client) MatchTenant(ctx context.Context, name, region string, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, post, tenantPath(name, "/match"), nil, api.MatchTenant{Region: region}, opts)
}

// ExportTenants returns all tenants, including their secrets, for ImportTenants.
func (c *Client) ExportTenants(ctx context.Context) ([]byte, error) { return c.exportTenants(ctx, nil) }

// ExportTenant is like ExportTenants for one registered tenant.
func (c *Client) ExportTenant(ctx context.Context, name string) ([]byte, error) {
	return c.exportTenants(ctx, url.Values{"tenant": {name}})
}

func (c *Client) exportTenants(ctx context.Context, query url.Values) ([]byte, error) {
	response, err := c.do(ctx, &request{method: post, path: "/v1/tenants-export", query: query, accept: "application/octet-stream"})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return nil, fmt.Errorf("adminclient: the export of the tenants is incomplete: %w", err)
	}
	return data, nil
}

// ImportTenants restores the tenants from the result of ExportTenants and keeps all other tenants.
// It is safe to repeat. The only option that applies is DryRun.
func (c *Client) ImportTenants(ctx context.Context, export []byte, opts ...Option) (*api.TenantOutcome, error) {
	r := request{method: post, path: "/v1/tenants-import", body: export, media: "application/octet-stream", key: rand.Text()}
	for _, o := range opts {
		o(&r.option)
	}
	response, err := c.do(ctx, &r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	outcome := new(api.TenantOutcome)
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(outcome); err != nil {
		return nil, fmt.Errorf("adminclient: cannot decode the response to the import of tenants: %w", err)
	}
	return outcome, nil
}

// RevokeTenantCredentials is like PatchTenant, but the credentials that the patch removes never become valid
// again. If the cluster's release cannot guarantee that, they are only removed, and the result has a warning.
func (c *Client) RevokeTenantCredentials(ctx context.Context, name string, patch any, opts ...Option) (*api.TenantOutcome, error) {
	outcome, err := call[api.TenantOutcome](ctx, c, http.MethodPatch, tenantPath(name, ""), url.Values{"revoke": {"1"}}, patch, opts)
	refused, isResponse := errors.AsType[*api.Error](err)
	if !isResponse || refused.Unknown != api.UnknownOption {
		return outcome, err
	}
	outcome, err = c.PatchTenant(ctx, name, patch, opts...)
	if err == nil {
		outcome.Warnings = append(outcome.Warnings,
			"the credential is removed, but a restore or an outdated file could bring it back, because a node runs an older release")
	}
	return outcome, err
}
