package keys

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/spell"
)

func newTokenJoin(p command.Process) *cobra.Command {
	var create api.CreateToken
	var uses uint32
	var ttl time.Duration
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make a token that lets new nodes into the cluster (cluster.join_token)",
		Long: "join prints the token once: the cluster keeps only its SHA-256. Give it to the new node as\n" +
			"cluster.join_token_file or HAWSER_CLUSTER_JOIN_TOKEN.",
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	f.Uint32Var(&uses, "uses", 1, "how often it may be used; 0 is as often as wanted")
	f.DurationVar(&ttl, "ttl", time.Hour, "how long it is good, at most 30 days")
	f.BoolVar(&create.Voter, "voter", true, "let the nodes that use it vote")
	f.BoolVar(&dryRun, "dry-run", false, "check it and change nothing")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.CreatedToken, error) {
		if ttl < time.Second {
			return nil, command.Usagef("--ttl %v: want 1s to 720h", ttl)
		}
		create.Uses, create.TTLSeconds = &uses, uint32(ttl/time.Second)
		return c.CreateToken(ctx, create, remote.DryRun(dryRun)...)
	}, func(w io.Writer, t *api.CreatedToken) {
		command.Row(w, "token", t.Secret)
		command.Row(w, "id", t.Token.ID)
		command.Row(w, "expires", command.Instant(t.Token.Expires))
		command.Row(w, "uses", command.Limit(uint64(t.Token.UsesLeft)))
		command.Row(w, "may vote", command.YesNo(t.Token.Voter))
		if t.DryRun {
			command.Row(w, "outcome", "dry run: nothing was changed, and this token is good for nothing")
		}
	})
}

func newTokenList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the join tokens that are still good, without their secrets",
		Long:  "ls lists what hawser token join has made. Tokens of operators are in admin.tokens.",
		Args:  cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Tokens, error) {
		return c.Tokens(ctx)
	}, func(w io.Writer, all *api.Tokens) {
		fmt.Fprintln(w, "TOKEN\tEXPIRES\tUSES\tMAY VOTE")
		for _, t := range all.Tokens {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", t.ID, command.Instant(t.Expires), command.Limit(uint64(t.UsesLeft)), command.YesNo(t.Voter))
		}
	})
}

func newTokenRevoke(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke ID",
		Short: "Take a join token away; nodes that have joined with it stay",
		Long:  "revoke takes the id of hawser token ls, which is also in the token: hwj_ID_….",
		Args:  cobra.ExactArgs(1),
	}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.DeleteToken(ctx, args[0], opts...)
	})
}

// adminToken is a new token for the admin endpoint.
type adminToken struct {
	Name  string `json:"name"`
	Role  string `json:"role"`
	Token string `json:"token"`
	// Config is the entry of admin.tokens.
	Config string `json:"config"`
}

var roles = []string{"viewer", "operator", "admin"}

func newTokenAdmin() *cobra.Command {
	var role string
	var out command.Output
	cmd := &cobra.Command{
		Use:   "admin NAME",
		Short: "Make a token for the admin endpoint, and its line for admin.tokens",
		Long: "admin prints a token, once, and the entry with its SHA-256 that every node needs in admin.tokens. It\n" +
			"asks nobody: the token is good once the nodes have the entry.",
		Example: "  hawser token admin ann --role operator",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := out.Check(); err != nil {
				return err
			}
			t, err := makeAdminToken(args[0], role)
			if err != nil {
				return err
			}
			return out.Write(cmd.OutOrStdout(), t, func(w io.Writer) {
				command.Row(w, "token", t.Token)
				command.Row(w, "admin.tokens", t.Config)
			})
		},
	}
	cmd.Flags().StringVar(&role, "role", roles[0], "what its bearer may do: "+strings.Join(roles, ", "))
	out.AddFlag(cmd)
	return cmd
}

func makeAdminToken(name, role string) (*adminToken, error) {
	if name == "" || strings.ContainsAny(name, ":, \t\n") {
		return nil, command.Usagef("name %q: want one without spaces, colons and commas", name)
	}
	if !slices.Contains(roles, role) {
		return nil, command.Usagef("--role %q%s", role, spell.OneOf(role, roles))
	}
	token, sum, err := access.NewToken(rand.Reader)
	if err != nil {
		return nil, err
	}
	return &adminToken{Name: name, Role: role, Token: token, Config: name + ":" + role + ":" + sum}, nil
}
