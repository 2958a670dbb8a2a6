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
		Short: "Say what changes would move, without making them",
		Long: "simulate applies changes to a copy of the ring, in the order in which they are given, and says which\n" +
			"share of the keys would go from which node to which.",
		Example: "  hawser ring simulate --weight node-1=50 --remove node-2 --add node-4=200",
		Args:    cobra.NoArgs,
	}
	for _, flag := range []struct{ name, op, form, help string }{
		{"add", "add", "ID[=WEIGHT]", "a new node, of weight 100 if it is not said"},
		{"remove", "remove", "ID", "a node goes"},
		{"drain", "drain", "ID", "a node drains"},
		{"weight", "weight", "ID=N", "a node's weight becomes N"},
		{"health", "health", "ID=PERMILLE", "a node's health becomes 0, 250, 500, 750 or 1000"},
	} {
		cmd.Flags().Var(&changeFlag{&changes, flag.op, flag.form}, flag.name, flag.help)
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Simulation, error) {
		if len(changes) == 0 {
			return nil, command.Usage(errors.New("nothing to simulate: give --add, --remove, --drain, --weight or --health"))
		}
		return c.Simulate(ctx, changes)
	}, func(w io.Writer, s *api.Simulation) {
		command.Row(w, "ring version", fmt.Sprint(s.Version))
		command.Row(w, "points after", fmt.Sprint(s.Points))
		remote.EffectTable(w, s.Effect)
	})
}

// changes are those of all flags, in the order in which they were typed.
type changes []api.Change

// changeFlag adds changes of one kind. It may be repeated.
type changeFlag struct {
	all      *changes
	op, form string
}

// Set makes it a pflag.Value.
func (f *changeFlag) Set(text string) error {
	id, number, numbered := strings.Cut(text, "=")
	c := api.Change{Op: f.op, Node: id}
	wants, may := strings.HasSuffix(f.form, "=N") || f.op == "health", f.op == "add"
	if id == "" || numbered && !wants && !may || !numbered && wants {
		return fmt.Errorf("want %s", f.form)
	}
	if numbered {
		n, err := strconv.ParseUint(number, 10, 32)
		if err != nil {
			return fmt.Errorf("want %s, with a whole number", f.form)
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

// String is the default's: none.
func (f *changeFlag) String() string { return "" }

// Type is the word after the flag's name in --help.
func (f *changeFlag) Type() string { return f.form }
