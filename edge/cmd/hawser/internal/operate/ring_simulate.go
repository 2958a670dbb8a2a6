package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newRingSimulate(p command.Process) *cobra.Command {
	var changes changes
	cmd := &cobra.Command{
		Use:   "simulate",
		Short: "Preview the effect of changes to the placement ring",
		Long: "Apply changes to a copy of the placement ring, in the order given. The output shows the fraction\n" +
			"of session keys that would be assigned to a different node. The cluster is not changed.",
		Example: "  hawser ring simulate --weight node-1=50 --remove node-2 --add node-4=200",
		Args:    cobra.NoArgs,
	}
	for _, flag := range []struct{ name, op, form, help string }{
		{"add", "add", "ID[=WEIGHT]", "add a node (default weight 100)"},
		{"remove", "remove", "ID", "remove a node"},
		{"drain", "drain", "ID", "drain a node"},
		{"weight", "weight", "ID=N", "set a node's weight to N"},
		{"health", "health", "ID=PERMILLE", "set a node's health level to 0, 250, 500, 750 or 1000, where 1000 means fully healthy"},
	} {
		cmd.Flags().Var(&changeFlag{&changes, flag.op, flag.form}, flag.name, flag.help)
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Simulation, error) {
		if len(changes) == 0 {
			return nil, command.Usage(errors.New("nothing to simulate; use --add, --remove, --drain, --weight or --health"))
		}
		return c.Simulate(ctx, changes)
	}, func(w io.Writer, s *api.Simulation) {
		command.Row(w, "ring version", fmt.Sprint(s.Version))
		command.Row(w, "points after", fmt.Sprint(s.Points))
		remote.EffectTable(w, s.Effect)
	})
}

// changes collects the simulated ring changes from all flags, in command-line order.
type changes []api.Change

// changeFlag is a repeatable flag. Each use adds a simulated ring change of the flag's
// kind.
type changeFlag struct {
	all      *changes
	op, form string
}

// Set implements pflag.Value.
func (f *changeFlag) Set(text string) error {
	id, number, numbered := strings.Cut(text, "=")
	c := api.Change{Op: f.op, Node: id}
	wants, may := strings.HasSuffix(f.form, "=N") || f.op == "health", f.op == "add"
	if id == "" || numbered && !wants && !may || !numbered && wants {
		return fmt.Errorf("must have the form %s", f.form)
	}
	if numbered {
		n, err := strconv.ParseUint(number, 10, 32)
		if err != nil {
			return fmt.Errorf("must have the form %s, where the value is a whole number", f.form)
		}
		value := uint32(n)
		if f.op == "health" {
			c.HealthPermille = &value
		} else {
			c.Weight = &value
		}
	}
	*f.all = append(*f.all, c)
	return nil
}

// String implements pflag.Value. The flag has no default.
func (f *changeFlag) String() string { return "" }

// Type returns the placeholder that follows the flag's name in the help.
func (f *changeFlag) Type() string { return f.form }
