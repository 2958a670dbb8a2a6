package operate

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newTenantNATS(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "nats",
		Short: "Manage the passwords with which a tenant's backends connect to embedded NATS",
	}, newTenantNATSAdd(p), newTenantNATSList(p), newTenantNATSRemove(p))
}

func newTenantNATSAdd(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add TENANT NAME",
		Short: "Generate a NATS password that is limited to a tenant",
		Long: "Generate a password for the embedded NATS servers, and print it once. " +
			"The user name is the name of the tenant. " +
			"NAME identifies the password when you remove it. " +
			"The command fails unless nats.tls is accept or required on every node that has an embedded server.",
		Example: "  hawser tenant nats add acme shop",
	}
	return newTenantChange(p, cmd, "has a new NATS credential",
		func(
			ctx context.Context,
			c *adminclient.Client,
			tenant string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			credential, password := tenants.NewNATSCredential(cmd.Flags().Arg(1))
			change.TenantOutcome, err = editNATSCredentials(ctx, cmd, c, tenant, opts,
				func(all []tenants.NATSCredential, found int) ([]tenants.NATSCredential, error) {
					if found >= 0 {
						return nil, fmt.Errorf("tenant %s already has a NATS credential named %q; "+
							"choose another name, or remove that credential first", tenant, credential.Name)
					}
					return append(all, credential), nil
				})
			change.NATSUser, change.NATSPassword = tenant, password
			return change, err
		})
}

func newTenantNATSRemove(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove TENANT NAME",
		Short: "Revoke a NATS password and disconnect the backends that use it",
	}
	return newTenantChange(p, cmd, "no longer has that NATS credential",
		func(
			ctx context.Context,
			c *adminclient.Client,
			tenant string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			change.TenantOutcome, err = editNATSCredentials(ctx, cmd, c, tenant, opts,
				func(all []tenants.NATSCredential, found int) ([]tenants.NATSCredential, error) {
					if found < 0 {
						return nil, fmt.Errorf(
							"tenant %s has no NATS credential named %q; "+
								"list the names with hawser tenant nats ls %[1]s", tenant, cmd.Flags().Arg(1))
					}
					return slices.Delete(all, found, found+1), nil
				})
			return change, err
		})
}

// editNATSCredentials replaces a tenant's NATS credentials with the result of edit. That function
// receives the index of the credential that the command's second argument names, or -1. The
// change fails if someone else changes the tenant at the same time.
func editNATSCredentials(
	ctx context.Context,
	cmd *cobra.Command,
	c *adminclient.Client,
	name string,
	opts []adminclient.Option,
	edit func(all []tenants.NATSCredential, found int) ([]tenants.NATSCredential, error),
) (*api.TenantOutcome, error) {
	tenant, err := c.Tenant(ctx, name)
	if err != nil {
		return nil, err
	}
	all := typedSettings(tenant.Settings).NATS.Credentials // the hashes are placeholders, which the cluster resolves
	before := len(all)
	found := slices.IndexFunc(all, func(c tenants.NATSCredential) bool { return c.Name == cmd.Flags().Arg(1) })
	all, err = edit(all, found)
	if err != nil {
		return nil, err
	}
	if !cmd.Flags().Changed("if-match") {
		opts = append(opts, adminclient.IfMatch(tenant.ModifyIndex))
	}
	patch := map[string]any{"nats": map[string]any{"credentials": all}}
	if len(all) < before {
		return c.RevokeTenantCredentials(ctx, name, patch, opts...)
	}
	return c.PatchTenant(ctx, name, patch, opts...)
}

// natsCredentialNames is the output of "hawser tenant nats ls".
type natsCredentialNames struct {
	Names []string `json:"names"`
}

func newTenantNATSList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls TENANT",
		Short: "List the names of a tenant's NATS passwords",
		Args:  cobra.ExactArgs(1),
	}
	return remote.View(p, cmd,
		func(ctx context.Context, c *adminclient.Client, args []string) (*natsCredentialNames, error) {
			tenant, err := c.Tenant(ctx, args[0])
			if err != nil {
				return nil, err
			}
			list := &natsCredentialNames{Names: []string{}}
			for _, credential := range typedSettings(tenant.Settings).NATS.Credentials {
				list.Names = append(list.Names, credential.Name)
			}
			return list, nil
		}, func(w io.Writer, list *natsCredentialNames) {
			fmt.Fprintln(w, "NAME")
			for _, name := range list.Names {
				fmt.Fprintln(w, command.Printable(name))
			}
		})
}
