package keys

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/edge/auth"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

// tenantToken is the output of "hawser token tenant".
type tenantToken struct {
	Token string `json:"token"`
}

func newTokenTenant(p command.Process) *cobra.Command {
	var opts auth.MintOptions
	cmd := &cobra.Command{
		Use:   "tenant NAME",
		Short: "Sign a client token for testing with a registered tenant's secret",
		Long: "Read a registered tenant's signing secret from the cluster, sign a client token with it, and\n" +
			"print the token. The command requires the admin role.",
		Example: "  hawser token tenant acme --user ann --sub 'room:*' --pub 'room:*'",
		Args:    cobra.ExactArgs(1),
	}
	f := cmd.Flags()
	f.StringVar(&opts.User, "user", "", "user ID (required, except in a subscription token for anonymous clients)")
	f.StringVar(&opts.Channel, "channel", "", "create a subscription token for this channel instead of a connection token")
	f.DurationVar(&opts.TTL, "ttl", auth.DefaultTTL, "lifetime of the token")
	f.StringSliceVar(&opts.Subscribe, "sub", nil, "channel patterns that the user may subscribe to")
	f.StringSliceVar(&opts.Publish, "pub", nil, "channel patterns that the user may publish to")
	f.StringVar(&opts.PermissionsClaim, "permissions-claim", "",
		"`name` of the claim that holds the patterns (default: the node's auth.permissions_claim)")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*tenantToken, error) {
		a, err := readTenantAuth(ctx, c, args[0])
		if err != nil {
			return nil, err
		}
		if err := readClaimNames(ctx, c, &opts); err != nil {
			return nil, err
		}
		opts.Tenant, opts.Secret = args[0], a.HMACSecret.Reveal()
		if len(a.Issuer) > 0 {
			opts.Issuer = a.Issuer[0]
		}
		if len(a.Audience) > 0 {
			opts.Audience = a.Audience[0]
		}
		token, err := auth.Mint(opts)
		if err != nil {
			return nil, command.Usage(err) // Mint fails only for invalid options
		}
		return &tenantToken{token}, nil
	}, func(w io.Writer, t *tenantToken) { fmt.Fprintln(w, t.Token) })
}

// readClaimNames takes the names of the claims from the settings that the node uses.
func readClaimNames(ctx context.Context, c *adminclient.Client, opts *auth.MintOptions) error {
	d, err := c.ExportSettings(ctx, api.ExportSettings{})
	if err != nil {
		return fmt.Errorf("read the node's auth settings: %w", err)
	}
	parsed, err := command.ParseYAML(d.Text) // unlike config.ParseShared, it accepts the keys of any release
	sections, _ := parsed.(map[string]any)
	section, _ := sections["auth"].(map[string]any)
	permissions, _ := section["permissions_claim"].(string)
	opts.UserClaim, _ = section["user_claim"].(string)
	opts.PermissionsClaim = cmp.Or(opts.PermissionsClaim, permissions)
	return err
}

// readTenantAuth returns the keys of a tenant that has a signing secret.
func readTenantAuth(ctx context.Context, c *adminclient.Client, name string) (tenants.Auth, error) {
	export, err := c.ExportTenant(ctx, name)
	if err != nil {
		return tenants.Auth{}, err
	}
	records, err := tenants.ParseExport(export)
	if err != nil {
		return tenants.Auth{}, err
	}
	for _, r := range records {
		if t := tenants.FromRecord(r); t.Name == name && t.Auth.HMACSecret != "" {
			return t.Auth, nil
		}
	}
	return tenants.Auth{}, fmt.Errorf("tenant %q has no signing secret; use \"hawser token gen\" with a private key or the node-wide secret", name)
}
