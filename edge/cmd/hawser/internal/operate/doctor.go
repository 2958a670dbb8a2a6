package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/names"
)

// runbook is where to read on, as alarms have it.
func runbook(anchor string) string { return "RUNBOOK.md#" + anchor }

func newDoctor(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Say what is wrong with a cluster, and where the RUNBOOK helps",
		Long: "doctor checks the nodes, the leader, fault tolerance, streams, certificates, clocks, disks, limits,\n" +
			"versions, the client and API ports, rejected and lost clients, and each URL of --admin. It lists\n" +
			"causes before their effects, and changes nothing.\n\n" +
			"It exits with 1 if it finds a fault, and otherwise with 0. Lines that begin with \"unsure\" are not faults.",
		Args: cobra.NoArgs,
	}
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		state, err := examineWithin(cmd.Context(), r, quickCheck)
		if err != nil {
			return err
		}
		c := &api.Checkup{Findings: append([]api.Finding{}, state.diagnose()...), Unsure: state.Unsure()}
		c.OK = len(c.Findings) == 0
		if err := r.Out.Write(cmd.OutOrStdout(), c, func(w io.Writer) { checkupTable(w, c, state) }); err != nil || c.OK {
			return err
		}
		return command.ExitCode(command.ExitFailed)
	}
	return cmd
}

func checkupTable(w io.Writer, c *api.Checkup, s *examined) {
	if c.OK {
		summary := fmt.Sprintf("%s, %s may fail", counts(s.Cluster.Nodes), nodesOf(*cmp.Or(s.Cluster.Survives, new(int))))
		if loss := checkup.ZoneLoss(s.Cluster.Zones); loss != "" {
			summary += "; zone loss: " + loss
		}
		if len(c.Unsure) == 0 {
			fmt.Fprintln(w, "all is well: "+summary)
			return
		}
		fmt.Fprintln(w, "no fault was found, but some checks are inconclusive: "+summary)
	}
	fmt.Fprintln(w, "WHERE\tWHAT IS WRONG\tWHAT TO DO")
	for _, f := range c.Findings {
		fmt.Fprintf(w, "%s\t%s\t%s\n", f.Where, command.Printable(f.What), runbook(f.Runbook))
	}
	for _, f := range c.Unsure {
		fmt.Fprintf(w, "%s\tunsure: %s\t%s\n", f.Where, command.Printable(f.What), runbook(f.Runbook))
	}
}

// examined is what is known of a cluster at one moment.
type examined struct {
	checkup.State
	silent map[string]error // URLs of --admin that do not answer, and why
}

// examine asks the cluster. Every route of it is as old as the first release.
func examine(ctx context.Context, r *remote.Access) (*examined, error) {
	return examineWithin(ctx, r, patientCheck)
}

// examineWithin is examine with a limit on the wait for URLs of --admin that hang.
func examineWithin(ctx context.Context, r *remote.Access, wait time.Duration) (*examined, error) {
	s := new(examined)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var checking sync.WaitGroup
	var checkErr error
	checking.Go(func() { s.silent, checkErr = checkURLs(ctx, r, wait) })
	err := r.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		if s.Cluster, err = c.Cluster(ctx); err != nil {
			return err
		}
		if s.Nodes, err = c.Nodes(ctx); err != nil {
			return err
		}
		if s.Voters, err = c.RaftServers(ctx); err != nil {
			s.Voters = new(api.RaftServers) // a node outside of the group, without a leader
		}
		return nil
	})
	if err != nil {
		cancel()
	}
	checking.Wait()
	if err = cmp.Or(err, checkErr); err != nil {
		return nil, err
	}
	return s, nil
}

// diagnose returns the faults, with causes before their effects.
func (s *examined) diagnose() []api.Finding {
	all := s.Findings()
	for _, at := range slices.Sorted(maps.Keys(s.silent)) {
		all = append(all, api.Finding{Where: names.RedactURLs(at), What: "it does not answer: " + s.silent[at].Error(), Runbook: "a-node-does-not-answer"})
	}
	checkup.Sort(all)
	return all
}
