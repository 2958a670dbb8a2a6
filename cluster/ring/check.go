package ring

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
)

// Check validates a state that comes from a snapshot, a file or another node. It returns an
// error if a list is unsorted or a value is out of range. It also verifies that the state's
// ring hash matches the ring that this version builds. Check has to build the ring, so it
// is as expensive as NewView. To validate a state and obtain its view in one step, use
// View.NextChecked.
func Check(s *clusterv1.State) error {
	_, err := NewView(nil).NextChecked(s)
	return err
}

// NextChecked combines Check and Next. It validates s and returns the view of s, building
// at most one ring. If NextChecked returns an error, v remains valid.
func (v *View) NextChecked(s *clusterv1.State) (*View, error) {
	if err := checkState(s); err != nil {
		return nil, err
	}
	next := v.Next(s)
	if got, want := next.Ring.Hash(), s.GetRingHash(); got != want && s.GetClusterId() != "" {
		return nil, fmt.Errorf("ring: state version %d has ring_hash %016x, but its nodes hash to %016x: the state is damaged or was written by an incompatible version", s.GetVersion(), want, got)
	}
	return next, nil
}

// checkState performs the checks that do not require the ring. It also verifies that the
// ring can be built.
func checkState(s *clusterv1.State) error {
	if got := s.GetCommandSet(); got > CommandSet {
		return fmt.Errorf("ring: the state uses command set %d, but this version only supports command sets up to %d; start a newer hawser version", got, CommandSet)
	}
	if s.GetClusterId() == "" {
		if len(s.GetNodes())+len(s.GetPins()) > 0 {
			return errors.New("ring: the state contains nodes or pins, but its cluster_id is missing; the state may be truncated")
		}
		return nil
	}
	if o := firstFailure(checkID("cluster_id", s.GetClusterId()), checkRingConfig(withRingDefaults(s.GetConfig()))); !o.ok() {
		return fmt.Errorf("ring: invalid state: %s", o.message)
	}
	if err := checkLists(s); err != nil {
		return err
	}
	for _, t := range []Table{Tenants, Settings} {
		if records := t.Records(s); len(records) > 0 { // a ring update has the hash, but no records
			if err := t.Check(records, t.Hash(s)); err != nil {
				return err
			}
		}
	}
	if got, most := potentialPoints(s), maxPoints(s); got > most {
		return fmt.Errorf("ring: the state has %d points, which exceeds its max_points (%d); it may have been edited manually", got, most)
	}
	return nil
}

// checkLists validates the nodes, pins and transfers of s.
func checkLists(s *clusterv1.State) error {
	if n := len(s.GetNodes()); n > MaxNodes {
		return fmt.Errorf("ring: the state has too many nodes: %d (maximum %d)", n, MaxNodes)
	}
	for _, n := range s.GetNodes() {
		if o := checkNode(n); !o.ok() {
			return fmt.Errorf("ring: invalid state: %s", o.message)
		}
	}
	for _, p := range s.GetPins() {
		if o := checkPinKey(p.GetKey()); !o.ok() {
			return fmt.Errorf("ring: invalid state: %s", o.message)
		}
	}
	if !isStrictlyAscending(s.GetNodes(), func(a, b *clusterv1.Node) int { return cmp.Compare(a.GetId(), b.GetId()) }) ||
		!isStrictlyAscending(s.GetPins(), func(a, b *clusterv1.Pin) int { return cmp.Compare(a.GetKey(), b.GetKey()) }) ||
		!isStrictlyAscending(s.GetRebalance().GetTransfers(), compareTransfers) {
		return errors.New("ring: a list in the state is not sorted; the state may have been edited manually")
	}
	return nil
}

// isStrictlyAscending reports whether list is sorted and has no duplicates.
func isStrictlyAscending[T any](list []T, compare func(a, b T) int) bool {
	if len(list) == 0 {
		return true
	}
	last := list[0]
	return !slices.ContainsFunc(list[1:], func(next T) bool {
		bad := compare(last, next) >= 0
		last = next
		return bad
	})
}
