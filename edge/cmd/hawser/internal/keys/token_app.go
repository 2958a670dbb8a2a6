package keys

import (
	"errors"
	"io"
	"slices"

	"github.com/spf13/cobra"

	appapi "hawser/edge/backend/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/support/spell"
)

// appKey is a newly generated key for the backend API.
type appKey struct {
	Name   string `json:"name"`
	Tenant string `json:"tenant"`
	Key    string `json:"key"`
	// Config is the entry to add to applications.keys.
	Config string `json:"config"`
}

func newTokenApp() *cobra.Command {
	tenant, scopes := "", []string{string(appapi.ScopePublish)}
	var out command.Output
	cmd := &cobra.Command{
		Use:   "app NAME",
		Short: "Generate an API key for a backend",
		Long: "Print a new key for HTTP, gRPC and NATS, along with a configuration entry that contains the\n" +
			"key's SHA-256 hash. The key is shown only once. The key becomes valid when you add the entry to\n" +
			"applications.keys and run \"hawser config apply\".",
		Example: "  hawser token app shop --tenant demo --scope publish,read",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := out.Check(); err != nil {
				return err
			}
			k, err := makeAppKey(args[0], tenant, scopes)
			if err != nil {
				return err
			}
			return out.Write(cmd.OutOrStdout(), k, func(w io.Writer) {
				command.Row(w, "key", k.Key)
				command.Row(w, "applications.keys", k.Config)
			})
		},
	}
	cmd.Flags().StringVar(&tenant, "tenant", "", "tenant that the key is valid for, or * for all tenants (required)")
	cmd.Flags().StringSliceVar(&scopes, "scope", scopes, "scopes to grant to the key; one or more of \"publish\", \"read\", \"users\" and \"purge\"")
	out.AddFlag(cmd)
	return cmd
}

func makeAppKey(name, tenant string, names []string) (*appKey, error) {
	var scopes []appapi.Scope
	for _, name := range names {
		if !slices.Contains(appapi.Scopes, appapi.Scope(name)) {
			return nil, command.Usagef("invalid --scope %q%s", name, spell.OneOf(name, []string{"publish", "read", "users", "purge"}))
		}
		scopes = append(scopes, appapi.Scope(name))
	}
	if tenant == "" {
		return nil, command.Usage(errors.New("--tenant is required; specify a tenant, or * for all tenants"))
	}
	bearer, k, err := appapi.NewKey(name, tenant, scopes)
	if err != nil {
		return nil, command.Usage(err)
	}
	return &appKey{Name: name, Tenant: tenant, Key: bearer, Config: k.String()}, nil
}
