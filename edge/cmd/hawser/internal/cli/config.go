package cli

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/operate"
	"hawser/edge/node/config"
	"hawser/proto/support/memlimit"
)

func newConfig(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "config",
		Short: "Change the cluster's settings, and create or validate configuration files",
	}, append(operate.NewSettings(p), newConfigStarter(p), newConfigCheck(p), newConfigDefault(), newConfigDoc())...)
}

func newConfigCheck(p command.Process) *cobra.Command {
	s := &command.Sources{Base: config.Default(), Environ: p.Environ}
	cmd := &cobra.Command{
		Use:   "check [file]",
		Short: "Validate a configuration file",
		Long: "Load the configuration in the same way as \"hawser serve\". The check includes HAWSER_ environment\n" +
			"variables, node.env and all files that the configuration refers to. If the node has stored\n" +
			"settings, they replace the shared keys of the file; to validate new shared settings, use \"hawser\n" +
			"config apply --dry-run\".\n\n" +
			"A note names a change in behavior that can affect programs that were written for the previous\n" +
			"release and this configuration.\n\n" +
			"The exit code is 0 if the configuration is valid, and 2 otherwise.",
		Example: "  hawser config check /etc/hawser/hawser.yml",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				s.File = args[0]
			}
			cfg, err := s.Load()
			if err != nil {
				return err
			}
			if err := cfg.CheckFiles(); err != nil {
				return command.Usage(err)
			}
			for _, warning := range append(s.Warnings(cfg), cfg.MemoryWarnings(memlimit.Size(os.DirFS("/")))...) {
				fmt.Fprintln(cmd.ErrOrStderr(), "hawser: warning:", warning)
			}
			if cfg.Source == config.Awaited { // a running node reports this only if its cluster turns out to have none
				fmt.Fprintln(cmd.ErrOrStderr(),
					"hawser: warning: the node has no shared settings, such as the auth section, "+
						"so it serves clients only if its cluster has stored them with hawser config apply")
			}
			for _, change := range listChanges(cfg) {
				fmt.Fprintln(cmd.ErrOrStderr(), "hawser: note:", change)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s: ok\n", cmp.Or(s.Path(), "defaults and environment"))
			return nil
		},
	}
	s.AddFileFlag(cmd)
	return cmd
}

func newConfigDefault() *cobra.Command {
	return &cobra.Command{
		Use:     "default",
		Short:   "Print a commented configuration file with all defaults",
		Example: "  hawser config default > hawser.yml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return config.WriteDefaults(cmd.OutOrStdout())
		},
	}
}

func newConfigDoc() *cobra.Command {
	return &cobra.Command{
		Use:   "doc",
		Short: "Print the configuration reference in Markdown",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return config.WriteMarkdown(cmd.OutOrStdout())
		},
	}
}
