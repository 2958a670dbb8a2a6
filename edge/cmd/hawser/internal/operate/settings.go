package operate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
)

const (
	// settingsTimeout covers the time limits of the leader for the validation and for the wait.
	settingsTimeout = 2 * time.Minute
	// electionPatience is how long a change is repeated while the cluster has no leader.
	electionPatience = 15 * time.Second
)

// NewSettings returns the subcommands of "hawser config" that use the admin API.
func NewSettings(p command.Process) []*cobra.Command {
	return []*cobra.Command{
		newSettingsApply(p), newSettingsShow(p), newSettingsHistory(p), newSettingsRollback(p), newSettingsUseFiles(p),
	}
}

func newSettingsApply(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Change the shared settings of all nodes",
		Long: "Store the shared settings of a configuration file in the cluster, with the secrets and filter\n" +
			"modules that it refers to. The command prints the differences, and returns when all running\n" +
			"nodes use the new version.\n\n" +
			"The file replaces all shared settings, so a key that it omits returns to its default. Only\n" +
			"auth.resume_secret keeps its value. Keys that describe one node are skipped. As with \"hawser serve\",\n" +
			"a node.env file next to FILE and HAWSER_ environment variables override the file. Relative paths\n" +
			"start from the directory of FILE. If FILE is -, the settings are read from standard input.\n\n" +
			"From then on, the nodes ignore the shared settings in their own files. See\n" +
			"deploy/manual/operate/settings.md.",
		Example: "  hawser config apply /etc/hawser/hawser.yml\n" +
			"  hawser config apply settings.yml --dry-run\n" +
			"  hawser config apply settings.yml --if-version 7 --reason deploy-1234\n" +
			"  hawser config apply settings.yml --revoke",
		Args: cobra.ExactArgs(1),
	}
	revoke := cmd.Flags().Bool("revoke", false,
		"never accept the removed keys and secrets again, and close the connections that may depend on them, "+
			"for example after a leak")
	return changeSettings(p, cmd, func(args []string, r *api.ChangeSettings) error {
		warn := func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "hawser: warning:", command.Printable(text)) }
		sources := (&command.Sources{Base: config.Default(), Environ: p.Environ, File: args[0]}).Settings()
		sources.Warn = warn
		if args[0] == pipe {
			sources.File, sources.Input, sources.EnvFile = "standard input", cmd.InOrStdin(), ""
		}
		d, unstored, err := config.LoadDocument(sources)
		if len(unstored) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "Skipping the keys that each node takes from its own file:",
				strings.Join(unstored, ", "))
		}
		r.Text, r.Files, r.Revoke = d.Text, d.Files, *revoke
		return err
	})
}

func newSettingsRollback(p command.Process) *cobra.Command {
	return changeSettings(p, &cobra.Command{
		Use:   "rollback [VERSION]",
		Short: "Return to an earlier version of the shared settings",
		Long: "Store the settings of an earlier version as a new version. The default is the version before the\n" +
			"current one. The keys and secrets of that version become valid again, so a version with a revoked\n" +
			"credential is refused. On a terminal, the command asks before it brings back a key or discards data.",
		Example: "  hawser config rollback\n  hawser config rollback 5 --dry-run",
		Args:    cobra.MaximumNArgs(1),
	}, func(args []string, r *api.ChangeSettings) (err error) {
		r.Rollback = true
		r.To, err = parseSettingsVersion(args)
		return err
	})
}

// parseSettingsVersion returns the version in an optional argument, or 0.
func parseSettingsVersion(args []string) (uint64, error) {
	if len(args) == 0 {
		return 0, nil
	}
	version, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil || version == 0 {
		return 0, fmt.Errorf("invalid version %q; run hawser config history to list the versions", args[0])
	}
	return version, nil
}

func newSettingsUseFiles(p command.Process) *cobra.Command {
	return changeSettings(p, &cobra.Command{
		Use:   "use-files",
		Short: "Make the nodes take the shared settings from their own files again",
		Long: "Make each node read the shared settings from its own configuration, as it did before the first\n" +
			"\"hawser config apply\". Nothing changes unless these settings are valid and equal on all running\n" +
			"nodes. To get the current settings as files, run \"hawser config show --save DIR\".",
		Example: "  hawser config use-files --dry-run",
		Args:    cobra.NoArgs,
	}, func(_ []string, r *api.ChangeSettings) error {
		r.UseFiles = true
		return nil
	})
}

// changeSettings sets up cmd to send the request that "build" completes.
func changeSettings(
	p command.Process,
	cmd *cobra.Command,
	build func(args []string, r *api.ChangeSettings) error,
) *cobra.Command {
	var request api.ChangeSettings
	access, flags := remote.New(p, cmd), cmd.Flags()
	access.Timeout, flags.Lookup("timeout").DefValue = settingsTimeout, settingsTimeout.String()
	dry := flags.Bool("dry-run", false,
		"validate the settings on all nodes and show the differences, but change nothing")
	ifVersion := flags.Uint64("if-version", 0,
		"apply the change only if this `number` is still the current version; it is 0 before the first change")
	yes := flags.Bool("yes", false, "do not ask for a confirmation on a terminal")
	flags.StringVar(&request.Reason, "reason", "", "`text` to record with the version")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := access.Out.Check(); err != nil {
			return err
		}
		if err := build(args, &request); err != nil {
			return command.Usage(err)
		}
		if flags.Changed("if-version") {
			request.IfVersion = ifVersion
		}
		if !*dry && !*yes {
			if err := confirmRisks(cmd, access, &request, slices.Contains(args, pipe)); err != nil {
				return err
			}
		}
		return access.Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) error {
			outcome, err := sendSettings(ctx, c, request, *dry)
			if err != nil {
				return err
			}
			for _, text := range outcome.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "hawser: warning:", command.Printable(remote.WithFlags(text)))
			}
			err = access.Out.Write(cmd.OutOrStdout(), outcome, func(w io.Writer) { printSettingsOutcome(w, outcome) })
			return errors.Join(err, pendingError(outcome))
		})
	}
	return cmd
}

// sendSettings repeats the request across a change of leader. Its idempotency key prevents a second version.
func sendSettings(
	ctx context.Context,
	c *adminclient.Client,
	r api.ChangeSettings,
	dry bool,
) (*api.SettingsOutcome, error) {
	opts := append(remote.DryRun(dry), adminclient.IdempotencyKey(rand.Text()))
	var firstFailure time.Time
	for {
		outcome, err := c.ChangeSettings(ctx, r, opts...)
		if firstFailure.IsZero() {
			firstFailure = time.Now()
		}
		refused, isResponse := errors.AsType[*api.Error](err)
		mayRetry := isResponse && refused.Temporary && time.Since(firstFailure) <= electionPatience
		if !mayRetry {
			return outcome, err
		}
		if !ticks.Sleep(ctx, adminclient.DefaultPause) {
			return outcome, err
		}
	}
}

func printDifferences(w io.Writer, differences []api.SettingsDifference) {
	for _, d := range differences {
		fmt.Fprintln(w, d.Key)
		for _, line := range d.Removed {
			fmt.Fprintln(w, "  -", command.Printable(line))
		}
		for _, line := range d.Added {
			fmt.Fprintln(w, "  +", command.Printable(line))
		}
	}
}

func printSettingsOutcome(w io.Writer, o *api.SettingsOutcome) {
	printDifferences(w, o.Differences)
	if len(o.Differences) == 0 {
		fmt.Fprintln(w, "No setting differs.")
	}
	if keys := strings.Join(o.Revoked, ", "); keys != "" && o.DryRun {
		fmt.Fprintf(w, "The removed credentials of %s would be revoked.\n", keys)
	} else if keys != "" {
		fmt.Fprintf(w, "The removed credentials of %s are revoked.\n", keys)
	}
	switch nodes := strings.Join(o.Nodes, ", "); {
	case o.DryRun && nodes != "":
		fmt.Fprintf(w, "Dry run: the settings are valid on %s. The current version is still %d.\n", nodes, o.Version)
	case nodes != "":
		fmt.Fprintf(w, "Version %d is in effect on %s.\n", o.Version, nodes)
	default:
		fmt.Fprintf(w, "The current version is %d.\n", o.Version)
	}
	if len(o.Away) > 0 {
		fmt.Fprintf(w, "Not reached: %s. A stopped node catches up before it serves clients. "+
			"A node that is cut off keeps its settings until it reconnects.\n",
			strings.Join(o.Away, ", "))
	}
}

func pendingError(o *api.SettingsOutcome) error {
	var all []error
	for _, n := range o.Pending {
		all = append(all, fmt.Errorf("version %d is stored, but not yet in effect on %s: %s",
			o.Version, n.Node, command.Printable(n.Problem)))
	}
	return errors.Join(all...)
}
