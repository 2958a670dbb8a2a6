package simulate

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/support/spell"
	"hawser/sim"
)

// scenarioInfo describes a built-in scenario.
type scenarioInfo struct {
	Name    string   `json:"name"`
	Promise string   `json:"promise"`
	Proves  []string `json:"proves"`
	Tiers   []string `json:"tiers"`
}

func newList() *cobra.Command {
	var out command.Output
	cmd := &cobra.Command{
		Use:   "ls [NAME]",
		Short: "List the built-in scenarios, or print one",
		Long: "List the built-in scenarios. If you specify NAME, the command prints the source of that scenario\n" +
			"instead. The guarantee IDs are defined in deploy/manual/reference/guarantees.md.",
		Example: "  hawser sim ls\n" +
			"  hawser sim ls rolling-deploy > my.sim",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				text, ok := sim.Builtin(args[0])
				if !ok {
					return command.Usagef("unknown scenario %q%s", args[0], spell.OneOf(args[0], sim.Builtins()))
				}
				_, err := cmd.OutOrStdout().Write(text)
				return err
			}
			var all []scenarioInfo
			for _, name := range sim.Builtins() {
				s, err := readBuiltin(name)
				if err != nil {
					return err
				}
				all = append(all, s)
			}
			return out.Write(cmd.OutOrStdout(), all, func(w io.Writer) {
				fmt.Fprintln(w, "SCENARIO\tTIERS\tGUARANTEE")
				for _, s := range all {
					fmt.Fprintf(w, "%s\t%s\t%s\n", s.Name, strings.Join(s.Tiers, ","), s.Promise)
				}
			})
		},
	}
	out.AddFlag(cmd)
	return cmd
}

func readBuiltin(name string) (scenarioInfo, error) {
	text, _ := sim.Builtin(name)
	s, err := parseScenario(name, text)
	if err != nil {
		return scenarioInfo{}, err
	}
	one := scenarioInfo{Name: s.Name, Promise: s.Promise, Proves: s.Proves}
	for _, t := range s.Tiers {
		one.Tiers = append(one.Tiers, string(t))
	}
	return one, nil
}
