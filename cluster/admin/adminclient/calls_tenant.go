package adminclient

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"hawser/cluster/admin/api"
)

func tenantPath(name string) string { return "/v1/tenants/" + url.PathEscape(name) }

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

// AddTenant registers a tenant, and fails if it exists. In this method, PutTenant and PatchTenant,
// the settings are an api.TenantSettings or any other value that encodes as a JSON object.
func (c *Client) AddTenant(ctx context.Context, name string, settings any, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, post, "/v1/tenants", nil,
		map[string]any{"name": name, "settings": settings}, opts)
}

// PatchTenant changes a tenant's settings with a JSON merge patch (RFC 7396). To change an element
// of a list, read the tenant, edit the list, and send it with the IfMatch option.
func (c *Client) PatchTenant(ctx context.Context, name string, patch any, opts ...Option) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, http.MethodPatch, tenantPath(name), nil, patch, opts)
}

// ExportTenants returns all tenants, including their secrets, for ImportTenants.
func (c *Client) ExportTenants(ctx context.Context) ([]byte, error) { return c.exportTenants(ctx, nil) }

// ExportTenant is like ExportTenants for one registered tenant.
func (c *Client) ExportTenant(ctx context.Context, name string) ([]byte, error) {
	return c.exportTenants(ctx, url.Values{"tenant": {name}})
}

func (c *Client) exportTenants(ctx context.Context, query url.Values) ([]byte, error) {
	response, err := c.do(ctx, &request{
		method: post,
		path:   "/v1/tenants-export",
		query:  query,
		accept: "application/octet-stream",
	})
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
	r := request{
		method: post,
		path:   "/v1/tenants-import",
		body:   export,
		media:  "application/octet-stream",
		key:    rand.Text(),
	}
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
// again.
func (c *Client) RevokeTenantCredentials(
	ctx context.Context,
	name string,
	patch any,
	opts ...Option,
) (*api.TenantOutcome, error) {
	return call[api.TenantOutcome](ctx, c, http.MethodPatch, tenantPath(name), url.Values{"revoke": {"1"}}, patch, opts)
}
