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

// appKey is a new key for the API for applications.
type appKey struct {
	Name   string `json:"name"`
	Tenant string `json:"tenant"`
	Key    string `json:"key"`
	// Config is the entry of applications.keys.
	Config string `json:"config"`
}

func newTokenApp() *cobra.Command {
	tenant, scopes := "", []string{string(appapi.ScopePublish)}
	var out command.Output
	cmd := &cobra.Command{
		Use:   "app NAME",
		Short: "Make a key for an application that calls by HTTP or gRPC, and its line for applications.keys",
		Long: "app prints a key, once, and the entry with its SHA-256 that every node needs in applications.keys. It asks\n" +
			"nobody: the key is good once the nodes have the entry.",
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
	cmd.Flags().StringVar(&tenant, "tenant", "", "tenant that the key is for, or * for all; required")
	cmd.Flags().StringSliceVar(&scopes, "scope", scopes, "what it may do: publish, read, users")
	out.AddFlag(cmd)
	return cmd
}

func makeAppKey(name, tenant string, names []string) (*appKey, error) {
	var scopes []appapi.Scope
	for _, name := range names {
		if !slices.Contains(appapi.Scopes, appapi.Scope(name)) {
			return nil, command.Usagef("--scope %q%s", name, spell.OneOf(name, []string{"publish", "read", "users"}))
		}
		scopes = append(scopes, appapi.Scope(name))
	}
	if tenant == "" {
		return nil, command.Usage(errors.New("--tenant: want the one that the key is for, or * for all"))
	}
	bearer, k, err := appapi.NewKey(name, tenant, scopes)
	if err != nil {
		return nil, command.Usage(err)
	}
	return &appKey{Name: name, Tenant: tenant, Key: bearer, Config: k.String()}, nil
}
