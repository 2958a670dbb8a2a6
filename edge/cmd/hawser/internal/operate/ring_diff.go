package operate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/textfile"
)

// ringDiff describes the session keys whose node differs between two placement rings.
type ringDiff struct {
	Before ringName   `json:"before"`
	After  ringName   `json:"after"`
	Effect api.Effect `json:"effect"`
}

// ringName identifies a placement ring.
type ringName struct {
	Version  uint64 `json:"version"`
	RingHash string `json:"ring_hash"`
}

func newRingDiff(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "diff BEFORE [AFTER]",
		Short: "Compare two versions of the placement ring",
		Long: "Compare two files written by \"hawser ring show -o json\". The output shows the fraction of\n" +
			"session keys that are now assigned to a different node. If you omit AFTER, the command compares\n" +
			"BEFORE with the cluster's current ring.",
		Example: "  hawser ring show -o json > before.json\n  hawser ring diff before.json",
		Args:    cobra.RangeArgs(1, 2),
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*ringDiff, error) {
		before, err := readRing(args[0])
		if err != nil {
			return nil, command.Usage(err)
		}
		if len(args) == 2 {
			after, err := readRing(args[1])
			if err != nil {
				return nil, command.Usage(err)
			}
			return compareRings(before, after)
		}
		after, err := c.Ring(ctx, 0, 0)
		if err != nil {
			return nil, err
		}
		return compareRings(before, after)
	}, func(w io.Writer, d *ringDiff) {
		command.Row(w, "before", fmt.Sprintf("version %d, hash %s", d.Before.Version, d.Before.RingHash))
		command.Row(w, "after", fmt.Sprintf("version %d, hash %s", d.After.Version, d.After.RingHash))
		remote.EffectTable(w, d.Effect)
	})
}

// readRing reads a file written by "hawser ring show -o json".
func readRing(path string) (*api.Ring, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var r api.Ring
	if err := json.Unmarshal([]byte(text), &r); err != nil || r.State == nil {
		return nil, fmt.Errorf("%s is not a saved placement ring; create the file with hawser ring show -o json", path)
	}
	return &r, nil
}

func compareRings(before, after *api.Ring) (*ringDiff, error) {
	from, err := rebuildRing(before)
	if err != nil {
		return nil, err
	}
	to, err := rebuildRing(after)
	if err != nil {
		return nil, err
	}
	d := &ringDiff{Before: ringName{before.State.Version, before.State.RingHash}, After: ringName{after.State.Version, after.State.RingHash},
		Effect: api.Effect{Moves: []api.Move{}, Shares: []api.Share{}}}
	moved := uint32(0)
	for _, m := range ring.Diff(from.Ring, to.Ring) {
		moved += m.PPM
		d.Effect.Moves = append(d.Effect.Moves, api.Move{From: m.From, To: m.To, Percent: percentOf(m.PPM)})
	}
	d.Effect.MovedPercent = percentOf(moved)
	for _, id := range ring.NodeIDs(from, to) {
		d.Effect.Shares = append(d.Effect.Shares, api.Share{Node: id,
			BeforePercent: percentOf(ring.PPM(from.Ring.Share(id))), AfterPercent: percentOf(ring.PPM(to.Ring.Share(id)))})
	}
	return d, nil
}

// percentOf converts parts per million to a percentage.
func percentOf(ppm uint32) float64 { return float64(ppm) / 1e4 }

// rebuildRing recomputes the points of a ring and verifies them against its recorded hash.
func rebuildRing(r *api.Ring) (*ring.View, error) {
	state := &clusterv1.State{Version: r.State.Version, Config: &clusterv1.RingConfig{PointsPerWeight_100: r.State.Config.PointsPerWeight100,
		MaxPoints: r.State.Config.MaxPoints, BoundedLoadPercent: r.State.Config.BoundedLoadPercent}}
	for _, n := range r.State.Nodes {
		state.Nodes = append(state.Nodes, &clusterv1.Node{Id: n.ID, Weight: n.Weight, HealthPermille: n.HealthPermille, State: stateOf(n.State)})
	}
	v := ring.NewView(state)
	if hash := fmt.Sprintf("%016x", v.Ring.Hash()); hash != r.State.RingHash {
		return nil, command.Usagef("ring version %d has hash %s, but the recorded hash is %s; the file was edited or was written by a newer version of hawser", r.State.Version, hash, r.State.RingHash)
	}
	return v, nil
}

// stateOf is the inverse of ring.StateName.
func stateOf(name string) clusterv1.NodeState {
	for number := range clusterv1.NodeState_name {
		if state := clusterv1.NodeState(number); ring.StateName(state) == name {
			return state
		}
	}
	return clusterv1.NodeState_NODE_STATE_UNSPECIFIED
}
