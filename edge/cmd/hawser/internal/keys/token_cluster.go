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
		Short: "Create a token that lets new nodes join the cluster",
		Long: "Create a join token and print it. The token is shown only once.\n\n" +
			"If the cluster was created with \"hawser cluster init\", the output includes the command to run on\n" +
			"the new machine. Otherwise, set HAWSER_CLUSTER_JOIN_TOKEN to the token on the new node, or save the\n" +
			"token in the file named by cluster.join_token_file.",
		Example: "  hawser token join --uses 3 --ttl 30m",
		Args:    cobra.NoArgs,
	}
	f := cmd.Flags()
	f.Uint32Var(&uses, "uses", 1, "number of times that the token can be used (0 means no limit)")
	f.DurationVar(&ttl, "ttl", time.Hour, "lifetime of the token, at most 720h")
	f.BoolVar(&create.Voter, "voter", true, "allow nodes that join with this token to become voters")
	f.BoolVar(&dryRun, "dry-run", false, "validate the request without making changes")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.CreatedToken, error) {
		if ttl < time.Second {
			return nil, command.Usagef("--ttl %v: must be between 1s and 720h", ttl)
		}
		create.Uses, create.TTLSeconds, create.NoVote = &uses, uint32(ttl/time.Second), !create.Voter
		return c.CreateToken(ctx, create, remote.DryRun(dryRun)...)
	}, func(w io.Writer, t *api.CreatedToken) {
		command.Row(w, "token", t.Secret)
		command.Row(w, "id", t.Token.ID)
		command.Row(w, "expires", command.Instant(t.Token.Expires))
		command.Row(w, "uses", command.Limit(uint64(t.Token.UsesLeft)))
		command.Row(w, "may vote", command.YesNo(t.Token.Voter))
		if t.DryRun {
			command.Row(w, "outcome", "dry run: nothing was changed, and this token is not valid")
		} else if t.JoinToken != "" {
			fmt.Fprintln(w)
			command.Suggest(w, "To add a node, run this command as root on the new machine:", "hawser cluster join "+command.ShellWord(t.JoinURL)+" "+command.ShellWord(t.JoinToken))
		}
	})
}

func newTokenList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the valid join tokens",
		Long:  "List the valid tokens created by \"hawser token join\".",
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
		Short: "Revoke a join token",
		Long: "Revoke a join token. Nodes that have already joined with the token remain in the cluster. You can\n" +
			"find the ID with \"hawser token ls\", or in the token itself, which has the form hwj_ID_SECRET.",
		Args: cobra.ExactArgs(1),
	}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.DeleteToken(ctx, args[0], opts...)
	})
}

// adminToken is a newly generated token for the admin API.
type adminToken struct {
	Name  string `json:"name"`
	Role  string `json:"role"`
	Token string `json:"token"`
	// Config is the entry to add to admin.tokens.
	Config string `json:"config"`
}

var roles = []string{"viewer", "operator", "admin"}

func newTokenAdmin() *cobra.Command {
	var role string
	var out command.Output
	cmd := &cobra.Command{
		Use:   "admin NAME",
		Short: "Generate a token for the admin API",
		Long: "Print a new admin token, along with a configuration entry that contains the token's SHA-256\n" +
			"hash. The token is shown only once. The token becomes valid when you add the entry to\n" +
			"admin.tokens on every node.",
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
	cmd.Flags().StringVar(&role, "role", roles[0], "role to grant to the token: "+strings.Join(roles, ", "))
	out.AddFlag(cmd)
	return cmd
}

func makeAdminToken(name, role string) (*adminToken, error) {
	if name == "" || strings.ContainsAny(name, ":, \t\n") {
		return nil, command.Usagef("name %q: must not be empty or contain spaces, colons or commas", name)
	}
	if !slices.Contains(roles, role) {
		return nil, command.Usagef("invalid --role %q%s", role, spell.OneOf(role, roles))
	}
	token, sum, err := access.NewToken(rand.Reader)
	if err != nil {
		return nil, err
	}
	return &adminToken{Name: name, Role: role, Token: token, Config: name + ":" + role + ":" + sum}, nil
}
