package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newRaft(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "raft",
		Short: "Manage the Raft group: members, leadership, backups and recovery",
	}, newRaftServers(p), newRaftStats(p), newRaftTransfer(p),
		newRaftMember(p, "promote", "Promote a node to voter", (*adminclient.Client).PromoteRaftServer),
		newRaftMember(p, "demote", "Demote a voter to a non-voting member", (*adminclient.Client).DemoteRaftServer),
		newRaftMember(p, "remove", "Remove a node from the Raft group", (*adminclient.Client).RemoveRaftServer),
		newRaftSnapshot(p), newRaftRestore(p), newRaftInspect(), newRaftRecover(p))
}

// servers holds the members of the Raft group and the leader's view of their health.
type servers struct {
	*api.RaftServers
	Autopilot *api.RaftAutopilot `json:"autopilot"`
}

func newRaftServers(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "servers",
		Short: "List the Raft members and the group's failure tolerance",
		Args:  cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*servers, error) {
		list, err := c.RaftServers(ctx)
		if err != nil {
			return nil, err
		}
		pilot, err := c.RaftAutopilot(ctx)
		return &servers{list, pilot}, err
	}, serversTable)
}

func serversTable(w io.Writer, s *servers) {
	reasons := map[string]string{}
	for _, member := range s.Autopilot.Servers {
		reasons[member.ID] = member.Reason
	}
	fmt.Fprintln(w, "NODE\tVOTER\tHEALTHY\tADDRESS\tREASON")
	isKnown := len(s.Autopilot.Servers) > 0 // only a leader checks the members
	for _, m := range s.Servers {
		healthy := &m.Healthy
		if !isKnown {
			healthy = nil
		}
		fmt.Fprintf(w, "%s%s\t%s\t%s\t%s\t%s\n",
			m.ID, leaderMark(m.Leader), command.YesNo(m.Voter), formatKnown(healthy), command.Dash(m.Addr),
			command.Dash(reasons[m.ID]))
	}
	fmt.Fprintf(w, "\nquorum\t%d\n", s.Quorum)
	if isKnown {
		fmt.Fprintf(w, "failure tolerance\t%d\n", s.Autopilot.FailureTolerance)
	} else {
		fmt.Fprintln(w, "failure tolerance\tunknown")
	}
	fmt.Fprintf(w, "configuration index\t%d\n", s.Index)
}

func newRaftStats(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stats",
		Short: "Print the Raft statistics of the node that you connect to",
		Args:  cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RaftStats, error) {
		return c.RaftStats(ctx)
	}, func(w io.Writer, s *api.RaftStats) {
		for _, name := range slices.Sorted(maps.Keys(s.Stats)) {
			command.Row(w, name, s.Stats[name])
		}
		command.Row(w, "reported by", s.Source.Node)
	})
}

func newRaftTransfer(p command.Process) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "transfer [ID]",
		Short: "Transfer leadership to a voter (default: the most up-to-date voter)",
		Args:  cobra.MaximumNArgs(1),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the request without making changes")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.RaftDone, error) {
		to := ""
		if len(args) == 1 {
			to = args[0]
		}
		return c.TransferLeadership(ctx, to, remote.DryRun(dryRun)...)
	}, doneTable)
}

func doneTable(w io.Writer, d *api.RaftDone) {
	outcome := d.Outcome
	if d.DryRun {
		outcome = "dry run: nothing was changed"
	}
	command.Row(w, "outcome", outcome)
	command.Row(w, "message", d.Message)
}

// newRaftMember returns a command that promotes, demotes or removes one member of the Raft
// group.
func newRaftMember(
	p command.Process,
	verb, short string,
	request func(*adminclient.Client, context.Context, api.RaftMember, ...adminclient.Option) (*api.RaftDone, error),
) *cobra.Command {
	var dryRun bool
	var member api.RaftMember
	cmd := &cobra.Command{Use: verb + " ID", Short: short, Args: cobra.ExactArgs(1)}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the request without making changes")
	cmd.Flags().Uint64Var(&member.Index, "index", 0,
		"apply the change only if the Raft configuration still has this `index`, as shown by \"hawser raft servers\"")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.RaftDone, error) {
		member.ID = args[0]
		return request(c, ctx, member, remote.DryRun(dryRun)...)
	}, doneTable)
}

func newRaftSnapshot(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{Use: "snapshot", Short: "Back up or compact the cluster state"},
		newSnapshotSave(p), newSnapshotMake(p))
}

func newSnapshotMake(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "make",
		Short: "Write a snapshot on the leader's disk and compact its Raft log",
		Args:  cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RaftDone, error) {
		return c.MakeSnapshot(ctx)
	}, doneTable)
}

// backupFile describes a saved backup.
type backupFile struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

func newSnapshotSave(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Save a backup of the cluster state to a file",
		Long: "Save a backup that you can restore with \"hawser raft restore\". The backup lists the nodes, their\n" +
			"weights, and the sessions that are pinned to a node. It also contains the hashes of join tokens\n" +
			"and the secrets of tenants, so keep it confidential. An existing file is never overwritten.\n" +
			"It omits the shared settings and their secrets. To back up those and the data, use \"hawser backup\".",
		Example: "  hawser raft snapshot save cluster.snapshot",
		Args:    cobra.ExactArgs(1),
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*backupFile, error) {
		return saveSnapshot(ctx, c, args[0])
	}, func(w io.Writer, s *backupFile) {
		command.Row(w, "file", s.File)
		command.Row(w, "bytes", strconv.FormatInt(s.Bytes, 10))
	})
}

// saveSnapshot downloads a snapshot to path. It writes to a temporary file first, so that path
// never contains a partial backup.
func saveSnapshot(ctx context.Context, c *adminclient.Client, path string) (s *backupFile, err error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, command.Usagef("%s already exists; choose a new file name", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return nil, command.Usage(err)
	}
	// Removes only the temporary name; after a successful link, the backup remains at its final path.
	defer os.Remove(f.Name())
	err = c.Snapshot(ctx, f)
	info, statErr := f.Stat()
	if err = errors.Join(err, statErr, f.Sync(), f.Close()); err != nil {
		return nil, err
	}
	if err := os.Link(f.Name(), path); err != nil { // unlike a rename, a link never overwrites a file
		return nil, err
	}
	return &backupFile{path, info.Size()}, nil
}

func newRaftRestore(p command.Process) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "restore FILE --yes",
		Short: "Restore node weights, session pins, settings, join tokens and tenants from a backup",
		Long: "Restore node weights, session pins, placement ring settings and join tokens from a file written\n" +
			"by \"hawser raft snapshot save\". The cluster keeps its ID and its current members. Nodes in the\n" +
			"backup that are not current members are skipped. The tenants in the backup get their saved\n" +
			"settings and keys back, even if they were removed since. Tenants that were added later are kept.\n" +
			"The settings that \"hawser config apply\" has stored do not change.",
		Example: "  hawser raft restore cluster.snapshot --yes",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the current settings will be replaced")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.RaftDone, error) {
		if !yes {
			return nil, command.Usage(errors.New("this command replaces the settings of the whole cluster; " +
				"save the current state with hawser raft snapshot save, then run the command again with --yes"))
		}
		f, err := os.Open(args[0])
		if err != nil {
			return nil, command.Usage(err)
		}
		defer f.Close()
		return c.Restore(ctx, f)
	}, func(w io.Writer, d *api.RaftDone) {
		doneTable(w, d)
		command.Row(w, "restored", "weights, pins, ring settings, join tokens and tenants")
	})
}
