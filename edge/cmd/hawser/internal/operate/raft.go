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
		Short: "Look after the voters that agree on the ring: members, leadership, backups, recovery",
	}, newRaftServers(p), newRaftStats(p), newRaftTransfer(p), newRaftMember(p, "promote", "Make a node a voter", (*adminclient.Client).PromoteRaftServer),
		newRaftMember(p, "demote", "Take a voter's vote; it goes on following", (*adminclient.Client).DemoteRaftServer),
		newRaftMember(p, "remove", "Take a node out of the consensus group", (*adminclient.Client).RemoveRaftServer),
		newRaftSnapshot(p), newRaftRestore(p), newRaftInspect(), newRaftRecover(p))
}

// servers is the group, and what its leader thinks of it.
type servers struct {
	*api.RaftServers
	Autopilot *api.RaftAutopilot `json:"autopilot"`
}

func newRaftServers(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "servers", Short: "List the members of the consensus group and how many may fail", Args: cobra.NoArgs}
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
	for _, m := range s.Servers {
		fmt.Fprintf(w, "%s%s\t%s\t%s\t%s\t%s\n", m.ID, leaderMark(m.Leader), command.YesNo(m.Voter), command.YesNo(m.Healthy), command.Dash(m.Addr), command.Dash(reasons[m.ID]))
	}
	fmt.Fprintf(w, "\nquorum\t%d\n", s.Quorum)
	fmt.Fprintf(w, "voters that may fail\t%d\n", s.Autopilot.FailureTolerance)
	fmt.Fprintf(w, "configuration index\t%d\n", s.Index)
}

func newRaftStats(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "stats", Short: "Print figures of the asked node's Raft", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RaftStats, error) {
		return c.RaftStats(ctx)
	}, func(w io.Writer, s *api.RaftStats) {
		for _, name := range slices.Sorted(maps.Keys(s.Stats)) {
			command.Row(w, name, s.Stats[name])
		}
		command.Row(w, "answered by", s.Source.Node)
	})
}

func newRaftTransfer(p command.Process) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "transfer [ID]",
		Short: "Give leadership to a voter; without ID to the one that is furthest along",
		Args:  cobra.MaximumNArgs(1),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check it and change nothing")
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

// newRaftMember is a command about one member of the group.
func newRaftMember(p command.Process, verb, short string,
	ask func(*adminclient.Client, context.Context, api.RaftMember, ...adminclient.Option) (*api.RaftDone, error)) *cobra.Command {
	var dryRun bool
	var member api.RaftMember
	cmd := &cobra.Command{Use: verb + " ID", Short: short, Args: cobra.ExactArgs(1)}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check it and change nothing")
	cmd.Flags().Uint64Var(&member.Index, "index", 0, "do it only while the configuration has this `index`, of hawser raft servers")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.RaftDone, error) {
		member.ID = args[0]
		return ask(c, ctx, member, remote.DryRun(dryRun)...)
	}, doneTable)
}

func newRaftSnapshot(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{Use: "snapshot", Short: "Back up the state of the cluster"}, newSnapshotSave(p), newSnapshotMake(p))
}

func newSnapshotMake(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "make", Short: "Have the leader write a snapshot on its own disk and shorten its log", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RaftDone, error) {
		return c.MakeSnapshot(ctx)
	}, doneTable)
}

// saved is what a backup is.
type saved struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

func newSnapshotSave(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Write a backup of the state to a new file, for hawser raft restore",
		Long:  "save writes nodes, weights, pins and the hashes of join tokens: keep the file as you keep secrets.\nIt replaces no file.",
		Args:  cobra.ExactArgs(1),
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*saved, error) {
		return save(ctx, c, args[0])
	}, func(w io.Writer, s *saved) {
		command.Row(w, "file", s.File)
		command.Row(w, "bytes", strconv.FormatInt(s.Bytes, 10))
	})
}

// save writes beside path first: a file of that name is whole.
func save(ctx context.Context, c *adminclient.Client, path string) (s *saved, err error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, command.Usagef("%s is there already: want the name of a new file", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return nil, command.Usage(err)
	}
	defer os.Remove(f.Name()) // nothing once it is linked, or else the rest of it
	err = c.Snapshot(ctx, f)
	info, statErr := f.Stat()
	if err = errors.Join(err, statErr, f.Sync(), f.Close()); err != nil {
		return nil, err
	}
	if err := os.Link(f.Name(), path); err != nil { // unlike a rename it replaces nothing
		return nil, err
	}
	return &saved{path, info.Size()}, nil
}

func newRaftRestore(p command.Process) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "restore FILE --yes",
		Short: "Restore the weights, pins, settings and join tokens of a backup",
		Long: "restore sets the weights, pins, ring settings and join tokens to those that hawser raft snapshot save\n" +
			"wrote. The cluster keeps its id and its members. Nodes that only the backup has are skipped.",
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the settings are replaced")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.RaftDone, error) {
		if !yes {
			return nil, command.Usage(errors.New("restore replaces the settings of the whole cluster: make a backup first, then add --yes"))
		}
		f, err := os.Open(args[0])
		if err != nil {
			return nil, command.Usage(err)
		}
		defer f.Close()
		return c.Restore(ctx, f)
	}, doneTable)
}
