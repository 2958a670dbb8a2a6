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

// listed is a scenario that comes with the program.
type listed struct {
	Name    string   `json:"name"`
	Promise string   `json:"promise"`
	Proves  []string `json:"proves"`
	Tiers   []string `json:"tiers"`
}

func newList() *cobra.Command {
	var out command.Output
	cmd := &cobra.Command{
		Use:   "ls [NAME]",
		Short: "List the scenarios that come with hawser, or print one",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				text, ok := sim.Builtin(args[0])
				if !ok {
					return command.Usagef("no scenario %q%s", args[0], spell.OneOf(args[0], sim.Builtins()))
				}
				_, err := cmd.OutOrStdout().Write(text)
				return err
			}
			var all []listed
			for _, name := range sim.Builtins() {
				s, err := readBuiltin(name)
				if err != nil {
					return err
				}
				all = append(all, s)
			}
			return out.Write(cmd.OutOrStdout(), all, func(w io.Writer) {
				fmt.Fprintln(w, "SCENARIO\tTIERS\tPROMISE")
				for _, s := range all {
					fmt.Fprintf(w, "%s\t%s\t%s\n", s.Name, strings.Join(s.Tiers, ","), s.Promise)
				}
			})
		},
	}
	out.AddFlag(cmd)
	return cmd
}

func readBuiltin(name string) (listed, error) {
	text, _ := sim.Builtin(name)
	s, err := parseScenario(name, text)
	if err != nil {
		return listed{}, err
	}
	one := listed{Name: s.Name, Promise: s.Promise, Proves: s.Proves}
	for _, t := range s.Tiers {
		one.Tiers = append(one.Tiers, string(t))
	}
	return one, nil
}
