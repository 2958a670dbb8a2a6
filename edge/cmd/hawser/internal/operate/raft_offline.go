package operate

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/offline"
	"hawser/proto/textfile"
)

func newRaftInspect() *cobra.Command {
	var out command.Output
	cmd := &cobra.Command{
		Use:   "inspect DIR",
		Short: "Say what the log of a voter that does not run holds",
		Long: "inspect reads the node.data_dir of a voter, or the directory raft in it, and changes nothing. After\n" +
			"a quorum is lost for good, the voter with the highest last term, then last index, has everything\n" +
			"that any has: recover that one.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := out.Check(); err != nil {
				return err
			}
			report, err := offline.InspectRaft(args[0])
			if err != nil {
				return err
			}
			return out.Write(cmd.OutOrStdout(), report, func(w io.Writer) { reportTable(w, report) })
		},
	}
	out.AddFlag(cmd)
	return cmd
}

func reportTable(w io.Writer, r *offline.RaftReport) {
	command.Row(w, "directory", r.Dir)
	command.Row(w, "cluster", r.ClusterID)
	command.Row(w, "last term", fmt.Sprint(r.LastTerm))
	command.Row(w, "last index", fmt.Sprint(r.LastIndex))
	command.Row(w, "committed index", fmt.Sprint(r.CommitIndex))
	command.Row(w, "first index", fmt.Sprint(r.FirstIndex))
	command.Row(w, "term", fmt.Sprint(r.Term))
	command.Row(w, "voted for", r.VotedFor)
	command.Row(w, "ring version", fmt.Sprint(r.State.Version))
	command.Row(w, "ring hash", r.State.RingHash)
	command.Row(w, "nodes", fmt.Sprint(r.State.Nodes))
	command.Row(w, "frozen", command.YesNo(r.State.Frozen))
	fmt.Fprintln(w, "\nMEMBER\tVOTER\tADDRESS")
	for _, s := range r.Servers {
		fmt.Fprintf(w, "%s\t%s\t%s\n", s.ID, command.YesNo(s.Voter), command.Dash(s.Addr))
	}
	if len(r.Snapshots) == 0 {
		return
	}
	fmt.Fprintln(w, "\nSNAPSHOT\tINDEX\tTERM\tBYTES")
	for _, s := range r.Snapshots {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\n", s.ID, s.Index, s.Term, s.Bytes)
	}
}

func newRaftRecover(p command.Process) *cobra.Command {
	var peersFile, id string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover DIR --yes",
		Short: "Give the log of a voter new members, when a majority is lost for good",
		Long: "recover works on the node.data_dir of a voter that does not run, on this machine. Every entry of\n" +
			"its log counts as committed from then on: so choose the voter that hawser raft inspect shows to be\n" +
			"furthest along, and do it on that one alone. All other voters start with an empty directory and\n" +
			"join again. --peers is a file with the ids of the new voters, one a line, this one among them;\n" +
			"without it, it is this one alone.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				return command.Usage(errors.New("recover cannot be undone: copy the directory first, then add --yes"))
			}
			peers, err := readPeers(peersFile)
			if err != nil {
				return command.Usage(err)
			}
			if err := offline.RecoverRaft(args[0], id, peers, slog.New(slog.NewTextHandler(p.Stderr, nil))); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "recovered: start this node; give every other voter an empty node.data_dir, and have it join again")
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&peersFile, "peers", "", "`file` with the ids of the new voters; none: this one alone")
	f.StringVar(&id, "node", "", "`id` of the node; its data directory knows it")
	f.BoolVar(&yes, "yes", false, "yes, take the log as it is")
	return cmd
}

// readPeers reads ids, one a line; empty lines and those that begin with # are
// skipped.
func readPeers(path string) ([]string, error) {
	if path == "" {
		return nil, nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("--peers: %w", err)
	}
	var ids []string
	for line := range strings.Lines(text) {
		if id := strings.TrimSpace(line); id != "" && !strings.HasPrefix(id, "#") {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("--peers: %s names no node: want ids of nodes, one a line", path)
	}
	return ids, nil
}
