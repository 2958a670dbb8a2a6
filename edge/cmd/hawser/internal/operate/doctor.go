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
	"hawser/cluster/ring"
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
		Long: "Check the nodes, the leader, failure tolerance, JetStream streams, certificates, clocks, disks,\n" +
			"limits, versions and settings. The command also tests the client ports, the API ports and each\n" +
			"--admin URL, and looks for clients that were rejected or lost their connection. Root causes are\n" +
			"listed before their effects. Each finding refers to the relevant section of deploy/RUNBOOK.md. The\n" +
			"command does not change anything.\n\n" +
			"The exit code is 1 if a problem is found, and 0 otherwise. Lines marked \"unsure\" report\n" +
			"inconclusive checks, and lines marked \"advice\" recommend a change. Neither affects the exit code.\n" +
			"If the cluster is linked to other regions, the command lists them too. A broken link affects the\n" +
			"exit code, but another region's problems do not.",
		Example: "  hawser doctor\n" +
			"  hawser doctor --admin http://10.0.0.1:8090,http://10.0.0.2:8090 -o json",
		Args: cobra.NoArgs,
	}
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		state, err := fetchClusterReportWithin(cmd.Context(), r, quickCheck)
		if err != nil {
			return err
		}
		c := &api.Checkup{Findings: append([]api.Finding{}, state.diagnose()...), Unsure: state.Unsure(), Advice: state.Advice()}
		c.OK = len(c.Findings) == 0
		report := doctorReport{Checkup: c, Regions: fetchRegions(cmd.Context(), r, state)}
		if err := r.Out.Write(cmd.OutOrStdout(), report, func(w io.Writer) { report.table(w, state) }); err != nil || c.OK {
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
func fetchRegions(ctx context.Context, r *remote.Access, s *clusterReport) (all []api.Region) {
	if s.Cluster.CommandSet < ring.RegionSet {
		return nil
	}
	_ = r.Call(ctx, func(ctx context.Context, c *adminclient.Client) error { // the findings do not depend on this request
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
		summary := fmt.Sprintf("%s; failure tolerance: %s", formatStateCounts(s.Cluster.Nodes), nodesOf(*cmp.Or(s.Cluster.Survives, new(int))))
		if loss := checkup.ZoneLoss(s.Cluster.Zones); loss != "" {
			summary += "; zone loss: " + loss
		}
		if len(c.Unsure) == 0 {
			fmt.Fprintln(w, "no problems found: "+summary)
			return
		}
		fmt.Fprintln(w, "no problems found, but some checks were inconclusive: "+summary)
	}
	fmt.Fprintln(w, "WHERE\tPROBLEM\tRUNBOOK")
	for _, f := range c.Findings {
		fmt.Fprintf(w, "%s\t%s\t%s\n", f.Where, command.Printable(f.What), runbookLink(f.Runbook))
	}
	for _, f := range c.Unsure {
		fmt.Fprintf(w, "%s\tunsure: %s\t%s\n", f.Where, command.Printable(f.What), runbookLink(f.Runbook))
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
	return fetchClusterReportWithin(ctx, r, patientCheck)
}

// fetchClusterReportWithin is like fetchClusterReport, but lets the caller choose how
// long to wait for unresponsive --admin URLs.
func fetchClusterReportWithin(ctx context.Context, r *remote.Access, wait time.Duration) (*clusterReport, error) {
	s := new(clusterReport)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var checking sync.WaitGroup
	var checkErr error
	checking.Go(func() { s.unresponsive, checkErr = checkURLs(ctx, r, wait) })
	err := r.Call(ctx, func(ctx context.Context, c *adminclient.Client) (err error) {
		if s.Cluster, err = c.Cluster(ctx); err != nil {
			return err
		}
		if s.Nodes, err = c.Nodes(ctx); err != nil {
			return err
		}
		if s.Voters, err = c.RaftServers(ctx); err != nil {
			s.Voters = new(api.RaftServers) // the responding node is not in the Raft group and cannot reach a leader to query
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

// diagnose returns the problems found, with root causes before their effects.
func (s *clusterReport) diagnose() []api.Finding {
	all := s.Findings()
	for _, at := range slices.Sorted(maps.Keys(s.unresponsive)) {
		all = append(all, api.Finding{Where: names.RedactURLs(at), What: "no response: " + s.unresponsive[at].Error(), Runbook: "a-node-does-not-answer"})
	}
	checkup.Sort(all)
	return all
}
