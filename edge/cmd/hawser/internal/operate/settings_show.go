package operate

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/settings"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

const savedSettingsFile = "settings.yml"

func newSettingsShow(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show [VERSION]",
		Short: "Print the shared settings",
		Long: "Print the shared settings that differ from their defaults, as a configuration file. Secrets are\n" +
			"replaced by placeholders. You can edit the output and pass it to \"hawser config apply\", which\n" +
			"accepts the placeholders of current secrets.",
		Example: "  hawser config show > settings.yml\n  hawser config show 5 --save version-5",
		Args:    cobra.MaximumNArgs(1),
	}
	secrets := cmd.Flags().Bool("secrets", false, "print the secrets instead of placeholders")
	dir := cmd.Flags().String("save", "", "write "+savedSettingsFile+" with its secrets, and the files that it refers to, into a new `directory`")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.SettingsDocument, error) {
		version, err := parseSettingsVersion(args)
		if err != nil {
			return nil, command.Usage(err)
		}
		d, err := c.ExportSettings(ctx, api.ExportSettings{Version: version, Secrets: *secrets || *dir != "", Files: *dir != ""})
		if err != nil || *dir == "" {
			return d, err
		}
		return &api.SettingsDocument{Version: d.Version, Stored: d.Stored}, saveSettings(*dir, d)
	}, func(w io.Writer, d *api.SettingsDocument) {
		switch {
		case *dir != "":
			fmt.Fprintf(w, "Wrote %s, which contains secrets.\n", filepath.Join(*dir, savedSettingsFile))
		case d.Stored:
			fmt.Fprintf(w, "# Version %d of the stored settings.\n", d.Version)
		default:
			fmt.Fprintf(w, "# Version %d. Each node uses its own files, and these are the settings of one node.\n", d.Version)
		}
		for line := range strings.Lines(d.Text) {
			fmt.Fprint(w, line)
		}
	})
}

func saveSettings(dir string, d *api.SettingsDocument) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, data := range d.Files {
		if err := os.WriteFile(filepath.Join(dir, settings.FileName(data)), data, 0o600); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, savedSettingsFile), []byte(d.Text), 0o600)
}

func newSettingsHistory(p command.Process) *cobra.Command {
	return remote.View(p, &cobra.Command{
		Use:     "history",
		Short:   "List the recent versions of the shared settings, and the version of each node",
		Example: "  hawser config history",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Settings, error) {
		return c.Settings(ctx)
	}, printSettingsHistory)
}

func printSettingsHistory(w io.Writer, s *api.Settings) {
	if !s.Stored {
		fmt.Fprintln(w, "Each node uses the settings in its own files. To store them in the cluster, run hawser config apply FILE.")
	}
	if len(s.Versions) == 0 {
		return
	}
	fmt.Fprintln(w, "VERSION\tTIME\tAUTHOR\tCHANGED\tREASON")
	for _, v := range s.Versions {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n", v.Version, command.Instant(v.Time), command.Printable(v.Author),
			command.Dash(strings.Join(v.Changed, ", ")), command.Dash(command.Printable(v.Reason)))
	}
	fmt.Fprintln(w, "\nNODE\tVERSION\tNOTE")
	for _, n := range s.Nodes {
		version, note := fmt.Sprint(n.Version), n.Problem
		if n.Version == 0 {
			version = "-"
		}
		if note == "" && len(n.Ignored) > 0 {
			note = "ignores its own values of " + strings.Join(n.Ignored, ", ")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", n.Node, version, command.Dash(command.Printable(note)))
	}
}
