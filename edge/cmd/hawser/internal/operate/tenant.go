package operate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/names"
)

func newTenantCommand(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "tenant",
		Short: "Manage tenants that have their own keys, backends and limits",
	}, newTenantAdd(p), newTenantSet(p), newTenantShow(p), newTenantList(p), newTenantUsage(p), newTenantSuspend(p),
		newTenantResume(p), newTenantRemove(p), newTenantPurge(p), newTenantMatch(p), newTenantNATS(p),
		newTenantRotateSecret(p), newTenantKey(p), newTenantWebhook(p))
}

// tenantArgs accepts the arguments that cmd.Use lists. The first must be a valid tenant name.
func tenantArgs(cmd *cobra.Command, args []string) error {
	if err := cobra.ExactArgs(strings.Count(cmd.Use, " "))(cmd, args); err != nil {
		return err
	}
	return names.CheckTenant(args[0])
}

// tenantChange is the output of a command that changes a tenant.
type tenantChange struct {
	*api.TenantOutcome
	// SigningSecret and APIKey are the credentials that the command generated.
	SigningSecret string `json:"signing_secret,omitempty"`
	APIKey        string `json:"api_key,omitempty"`
	// NATSUser and NATSPassword are the login that "hawser tenant nats add" generated.
	NATSUser     string `json:"nats_user,omitempty"`
	NATSPassword string `json:"nats_password,omitempty"`
	// PusherID and PusherKey identify the app of a command with --pusher. PusherSecret is set if it was generated.
	PusherID     string `json:"pusher_id,omitempty"`
	PusherKey    string `json:"pusher_key,omitempty"`
	PusherSecret string `json:"pusher_secret,omitempty"`

	revokes bool // whether the credentials that the change removes must never return
}

// newTenantChange sets up cmd to change the tenant that its argument names. The "done" parameter
// completes the sentence "tenant NAME ...".
func newTenantChange(
	p command.Process,
	cmd *cobra.Command,
	done string,
	request func(
		ctx context.Context,
		c *adminclient.Client,
		name string,
		opts []adminclient.Option,
	) (tenantChange, error),
) *cobra.Command {
	var when remote.Condition
	when.AddFlags(cmd)
	cmd.Flags().Lookup("if-match").Usage = "apply the change only if the tenant still has this `index` as its " +
		"modify_index (version number)"
	cmd.Args = tenantArgs
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		return r.Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) error {
			change, err := request(ctx, c, args[0], when.Options())
			if err != nil {
				return err
			}
			if change.DryRun {
				change = tenantChange{TenantOutcome: change.TenantOutcome} // the generated credentials were not stored
			}
			return r.Out.Write(cmd.OutOrStdout(), change, func(w io.Writer) {
				tenantChangeTable(w, "tenant "+args[0]+" "+done, change)
			})
		})
	}
	return cmd
}

func tenantChangeTable(w io.Writer, summary string, c tenantChange) {
	switch {
	case c.DryRun:
		command.Row(w, "outcome", "dry run: nothing was changed")
		if c.Outcome != "ok" {
			summary = "none"
		}
		command.Row(w, "effect", summary)
	case c.Outcome == "ok":
		command.Row(w, "outcome", summary)
	default:
		command.Row(w, "outcome", c.Outcome)
	}
	if c.DryRun {
		command.Row(w, "added", strings.Join(c.Added, ", "))
		command.Row(w, "changed", strings.Join(c.Changed, ", "))
	}
	command.Row(w, "removed", strings.Join(c.Removed, ", "))
	command.Row(w, "message", c.Message)
	command.Row(w, "signing secret", c.SigningSecret)
	command.Row(w, "API key", c.APIKey)
	command.Row(w, "NATS user", c.NATSUser)
	command.Row(w, "NATS password", c.NATSPassword)
	command.Row(w, "Pusher app ID", c.PusherID)
	command.Row(w, "Pusher key", c.PusherKey)
	command.Row(w, "Pusher secret", c.PusherSecret)
	if c.SigningSecret != "" || c.PusherSecret != "" || c.APIKey != "" || c.NATSPassword != "" {
		fmt.Fprintln(w, "\nStore these credentials now. They are not shown again.")
	}
	for _, warning := range c.Warnings {
		fmt.Fprintf(w, "\n! %s\n", command.Printable(remote.WithFlags(warning)))
	}
	if len(c.Pending) > 0 {
		fmt.Fprintf(w, "\n! not yet in effect on %s; a node applies the change as soon as it can reach another node\n",
			strings.Join(c.Pending, ", "))
	}
}

func newTenantAdd(p command.Process) *cobra.Command {
	var noKeys bool
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Register a tenant and generate its signing secret and API key",
		Long: "Register a tenant. Unless the settings contain them, the command generates a secret for signing the " +
			"tokens of the tenant's clients and a key for the application API, and prints them once. " +
			"From then on, the node-wide keys are not valid for the tenant's clients, " +
			"and clients that are already connected under this name are disconnected.",
		Example: "  hawser tenant add acme\n" +
			"  hawser tenant add acme --max-connections 5000 --origin https://app.acme.example\n" +
			"  hawser tenant add acme --file acme.yml\n" +
			"  hawser tenant add shop --pusher --set pusher.client_events=true",
	}
	in := addSettingsFlags(p, cmd)
	cmd.Flags().BoolVar(&noKeys, "no-keys", false,
		"generate no signing secret or API key; a tenant without signing keys accepts tokens that are signed with "+
			"the node-wide keys")
	return newTenantChange(p, cmd, "added",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			settings, err := in.read()
			if err != nil {
				return change, err
			}
			if !noKeys {
				change = generateKeys(name, settings)
			}
			if in.pusher {
				completePusherApp(settings, tenants.PusherApp{}, &change)
			}
			change.TenantOutcome, err = c.AddTenant(ctx, name, settings, opts...)
			return change, err
		})
}

// generateKeys adds the credentials that the settings lack, and returns them. They are generated
// here because the admin API never returns a secret.
func generateKeys(name string, settings api.TenantSettings) (generated tenantChange) {
	typed := typedSettings(settings)
	if !typed.Auth.HasKeys() {
		generated.SigningSecret = tenants.NewSigningSecret().Reveal()
		setKey(settings, "auth.hmac_secret", generated.SigningSecret)
	}
	if settings["api_keys"] == nil {
		var record tenants.APIKey
		record, generated.APIKey = tenants.NewAPIKey(name, "default")
		settings["api_keys"] = []tenants.APIKey{record}
	}
	return generated
}

// typedSettings returns the settings that this version knows. It skips invalid values, which the
// cluster reports.
func typedSettings(settings api.TenantSettings) (typed tenants.Settings) {
	if document, err := json.Marshal(settings); err == nil {
		_ = json.Unmarshal(document, &typed)
	}
	return typed
}

func newTenantSet(p command.Process) *cobra.Command {
	var replace bool
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a tenant's settings",
		Long: "Change the given settings of a tenant and keep the others. A list replaces the whole stored list. " +
			"The file can be the edited output of \"hawser tenant show -o yaml\", " +
			"because the placeholders in that output stand for the stored secrets.",
		Example: "  hawser tenant set acme --max-connections 20000 --pool large\n" +
			"  hawser tenant set acme --set hooks.url=https://acme.example/hawser\n" +
			"  hawser tenant set acme --unset hooks",
	}
	in := addSettingsFlags(p, cmd)
	cmd.Flags().StringArrayVar(&in.unset, "unset", nil, "remove the setting with this `key`; can be repeated")
	cmd.Flags().BoolVar(&replace, "replace", false,
		"remove all settings that --file and the other flags do not give, including keys; "+
			"register the tenant if it does not exist")
	return newTenantChange(p, cmd, "changed",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			settings, err := in.read()
			switch {
			case err != nil:
			case replace && in.file == "":
				err = command.Usagef("--replace requires --file")
			case replace && in.pusher:
				err = command.Usagef("--pusher cannot be combined with --replace")
			case in.pusher:
				return editTenant(ctx, cmd, c, name, opts,
					func(_ string, s tenants.Settings, change *tenantChange) (api.TenantSettings, error) {
						completePusherApp(settings, s.Pusher, change)
						return settings, nil
					})
			case replace:
				change.TenantOutcome, err = c.PutTenant(ctx, name, settings, opts...)
			case len(settings) == 0:
				err = command.Usagef("no setting is given; use a flag such as --max-connections, --set or --file")
			default:
				change.TenantOutcome, err = c.PatchTenant(ctx, name, settings, opts...)
			}
			return change, err
		})
}

func newTenantSuspend(p command.Process) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:     "suspend NAME",
		Short:   "Disconnect a tenant's clients and reject new ones, but keep its data",
		Example: "  hawser tenant suspend acme --reason \"invoice overdue\"",
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the suspension")
	return newTenantChange(p, cmd, "suspended",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			change.TenantOutcome, err = c.SuspendTenant(ctx, name, reason, opts...)
			return change, err
		})
}

func newTenantResume(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "resume NAME", Short: "End the suspension of a tenant"}
	return newTenantChange(p, cmd, "resumed",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			change.TenantOutcome, err = c.ResumeTenant(ctx, name, opts...)
			return change, err
		})
}

func newTenantRemove(p command.Process) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a tenant and delete its keys, history and state channels",
		Long: "Remove a tenant, disconnect its clients, and delete its keys, history and state channels. " +
			"Clients that use the name are rejected until it is added again or purged.",
		Example: "  hawser tenant remove acme --yes",
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the tenant's data is deleted")
	return newTenantChange(p, cmd, "removed",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			if dry, _ := cmd.Flags().GetBool("dry-run"); !yes && !dry {
				return change, command.Usagef("removing a tenant deletes its keys, history and state channels; " +
					"confirm with --yes, or keep the data with hawser tenant suspend")
			}
			change.TenantOutcome, err = c.DeleteTenant(ctx, name, opts...)
			return change, err
		})
}

func newTenantPurge(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "purge NAME",
		Short: "Forget a removed tenant, so that the node-wide settings apply to its name again",
	}
	return newTenantChange(p, cmd, "purged",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			change.TenantOutcome, err = c.PurgeTenant(ctx, name, opts...)
			return change, err
		})
}

func newTenantMatch(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "match NAME REGION",
		Short: "Declare that a tenant is the same customer as in a linked region",
		Long: "Declare that this region's tenant is the same customer as the tenant of that name in a linked region. " +
			"The regions then share its data. " +
			"You need this command only if a name was removed and added again, " +
			"and hawser doctor reports that the regions differ. " +
			"Run it in the region that has the later registration.",
		Example: "  hawser tenant match acme east",
	}
	return newTenantChange(p, cmd, "matched",
		func(
			ctx context.Context,
			c *adminclient.Client,
			name string,
			opts []adminclient.Option,
		) (change tenantChange, err error) {
			change.TenantOutcome, err = c.MatchTenant(ctx, name, cmd.Flags().Arg(1), opts...)
			return change, err
		})
}
