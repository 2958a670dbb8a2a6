package operate

import (
	"context"
	"fmt"
	"io"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/support/ticks"
)

// settingsWait is how long the leader may take to learn the settings of the node that was restarted
// last. Nodes send them with a heartbeat every second.
const settingsWait = 2500 * time.Millisecond

// printOutcome ends a rolling restart. Remaining differences between the nodes are not an error,
// because a change may be rolled out in several steps.
func (x *restart) printOutcome(ctx context.Context) {
	var found, versions []api.Finding
	var err error
	deadline := time.Now().Add(settingsWait)
	_ = ticks.Await(ctx, pollInterval, func() bool { // an interruption keeps the last result
		found, versions, err = x.fetchDifferences(ctx)
		settingsAgree := err == nil && len(found) == 0
		return settingsAgree || time.Now().After(deadline)
	})
	for _, f := range versions {
		fmt.Fprintf(x.stderr, "hawser: warning: %s\n", command.Printable(f.What))
	}
	switch {
	case err != nil:
		fmt.Fprintf(x.w, "the nodes were restarted, but their settings could not be compared; run hawser doctor: %v\n",
			err)
	case len(found) > 0:
		fmt.Fprintln(x.w, "the nodes were restarted, but the cluster does not use one set of settings yet:")
		printFindings(x.w, found)
	default:
		fmt.Fprintln(x.w, "done")
	}
}

func (x *restart) fetchDifferences(ctx context.Context) (settings, versions []api.Finding, err error) {
	err = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		nodes, err := c.Nodes(ctx)
		if err == nil {
			state := checkup.State{Nodes: nodes}
			settings, versions = state.SettingsFindings(), state.VersionFindings()
		}
		return err
	})
	return settings, versions, err
}

// printFindings prints each finding on its own line.
func printFindings(w io.Writer, all []api.Finding) {
	for _, f := range all {
		fmt.Fprintf(w, "%s: %s; see %s\n", f.Where, command.Printable(f.What), runbookLink(f.Runbook))
	}
}
