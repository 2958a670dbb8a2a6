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

// runbookLink returns a reference to a runbook section, in the same form that alerts use.
func runbookLink(anchor string) string { return "RUNBOOK.md#" + anchor }

func newDoctor(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check a cluster for problems",
		Long: "Have the nodes probe each other, and check the leader, failure tolerance, JetStream streams,\n" +
			"certificates, clocks, disks, limits, versions and settings. The command also tests the ports,\n" +
			"and looks for rejected and lost clients. It works without a quorum, and does not change\n" +
			"anything.\n\n" +
			"The first line names the cause, what to do, and the relevant section of deploy/RUNBOOK.md. The\n" +
			"indented lines are its consequences, of which -o json lists all.\n\n" +
			"The exit code is 1 if a problem is found, and 0 otherwise. Lines marked \"unsure\" or \"advice\" do\n" +
			"not affect it. A broken link to another region does, but that region's own problems do not.",
		Example: "  hawser doctor\n" +
			"  hawser doctor --admin http://10.0.0.1:8090,http://10.0.0.2:8090 -o json",
		Args: cobra.NoArgs,
	}
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		state, err := fetchClusterReportWithin(cmd.Context(), r, quickCheck, true)
		if err != nil {
			return err
		}
		c := state.Diagnose(state.urlFindings()...)
		if state.Cluster.Leader != "" {
			c.Advice = append(c.Advice, fetchRetiredAdvice(cmd.Context(), r)...)
		}
		report := doctorReport{Checkup: c, Regions: fetchRegions(cmd.Context(), r)}
		table := func(w io.Writer) { report.table(w, state) }
		if err := r.Out.Write(cmd.OutOrStdout(), report, table); err != nil || c.OK {
			return err
		}
		return command.ExitCode(command.ExitFailed)
	}
	return cmd
}

// doctorReport is the output of hawser doctor.
type doctorReport struct {
	*api.Checkup
	Regions []api.Region `json:"regions,omitempty"`
}

func (d doctorReport) table(w io.Writer, s *clusterReport) {
	checkupTable(w, d.Checkup, s)
	for _, f := range d.Advice {
		fmt.Fprintf(w, "advice: %s; see %s\n", command.Printable(f.What), runbookLink(f.Runbook))
	}
	if len(d.Regions) > 0 {
		fmt.Fprintln(w)
		regionsTable(w, d.Regions)
	}
}

// fetchRegions returns nil if the cluster has no links or does not respond.
func fetchRegions(ctx context.Context, r *remote.Access) (all []api.Region) {
	// The findings do not depend on this request.
	_ = r.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		regions, err := c.Regions(ctx)
		if err == nil && len(regions.Regions) > 1 {
			all = regions.Regions
		}
		return err
	})
	return all
}

func checkupTable(w io.Writer, c *api.Checkup, s *clusterReport) {
	if c.OK {
		tolerance := "unknown"
		if s.Cluster.Survives != nil {
			tolerance = nodesOf(*s.Cluster.Survives)
		}
		summary := fmt.Sprintf("%s; failure tolerance: %s", formatStateCounts(s.Cluster.Nodes), tolerance)
		if loss := checkup.ZoneLoss(s.Cluster.Zones); loss != "" {
			summary += "; zone loss: " + loss
		}
		if len(c.Unsure) == 0 {
			fmt.Fprintln(w, "no problems found: "+summary)
			return
		}
		fmt.Fprintln(w, "no problems found, but some checks were inconclusive: "+summary)
	}
	for _, f := range c.Findings {
		fmt.Fprintf(w, "%s\t%s; see %s\n", f.Where, command.Printable(f.What), runbookLink(f.Runbook))
		printConsequences(w, f.Consequences())
	}
	for _, f := range c.Unsure {
		fmt.Fprintf(w, "%s\tunsure: %s; see %s\n", f.Where, command.Printable(f.What), runbookLink(f.Runbook))
	}
}

// printConsequences prints three lines at most, so that a single fault fits in a few lines.
func printConsequences(w io.Writer, all []api.Consequence) {
	const lines = 3
	for i, c := range all {
		if i == lines-1 && len(all) > lines {
			fmt.Fprintf(w, "\t  and %d more consequences, which -o json lists\n", len(all)-i)
			return
		}
		fmt.Fprintf(w, "\t  %s: %s\n", c.Where, command.Printable(c.What))
	}
}

// clusterReport is a snapshot of the cluster's state for diagnosis.
type clusterReport struct {
	checkup.State
	unresponsive map[string]error // errors of the --admin URLs that did not respond
}

// fetchClusterReport fetches the cluster's state. It uses only admin routes that every release
// supports.
func fetchClusterReport(ctx context.Context, r *remote.Access) (*clusterReport, error) {
	return fetchClusterReportWithin(ctx, r, patientCheck, false)
}

// fetchClusterReportWithin is like fetchClusterReport, but lets the caller choose how
// long to wait for unresponsive --admin URLs, and whether the nodes probe each other.
func fetchClusterReportWithin(
	ctx context.Context,
	r *remote.Access,
	wait time.Duration,
	withProbes bool,
) (*clusterReport, error) {
	s := new(clusterReport)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var checking sync.WaitGroup
	var checkErr error
	checking.Go(func() { s.unresponsive, checkErr = checkURLs(ctx, r, wait) })
	err := r.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		s.State, err = fetchState(ctx, c, withProbes)
		return err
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

// fetchState reads the state that package checkup examines.
func fetchState(ctx context.Context, c *adminclient.Client, withProbes bool) (s checkup.State, err error) {
	if withProbes {
		// The probes are optional, and the next request reports an unreachable cluster.
		s.Reachability, _ = c.Reachability(ctx)
	}
	if s.Cluster, err = c.Cluster(ctx); err != nil {
		return s, err
	}
	if s.Nodes, err = c.Nodes(ctx); err != nil {
		return s, err
	}
	if s.Voters, err = c.RaftServers(ctx); err != nil {
		// The responding node is not in the Raft group and cannot reach a leader to query.
		s.Voters = new(api.RaftServers)
	}
	return s, nil
}

// urlFindings returns a finding for each --admin URL that did not respond.
func (s *clusterReport) urlFindings() (all []api.Finding) {
	for _, at := range slices.Sorted(maps.Keys(s.unresponsive)) {
		all = append(all, api.Finding{
			Where:   names.RedactURLs(at),
			What:    "no response: " + s.unresponsive[at].Error(),
			Runbook: "a-node-is-not-responding",
		})
	}
	return all
}

// listFindings returns every problem separately, with root causes before their effects.
func (s *clusterReport) listFindings() []api.Finding {
	all := append(s.Findings(), s.urlFindings()...)
	checkup.Sort(all)
	return all
}
