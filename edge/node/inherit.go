package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/edge/transport/handover"
	handoverv1 "hawser/proto/support/handover/v1"
)

// inheritState applies the part of the previous binary's state that the components need when they
// are opened. It returns the state, or nil if the process was started normally.
func (n *Node) inheritState(cfg config.Config) (inherited *handoverv1.Process, err error) {
	n.upgrades.process.withState(func(state *handoverv1.Process) {
		if inherited = state; state == nil {
			return
		}
		endStep(state, "exec")
		n.upgrades.resumeSecret = state.GetResumeSecret()
		maps.Copy(n.upgrades.outcomes, state.GetOutcomes())
		// A listener whose address has changed stays open for a rollback, unless a new listener needs its port.
		addresses := cfg.ListenAddresses()
		state.Listeners = slices.DeleteFunc(state.Listeners, func(l *handoverv1.Listener) bool {
			conflicts := addresses[l.GetKey()] != l.GetAddress() && usesPortOf(slices.Collect(maps.Values(addresses)), l.GetAddress())
			if conflicts {
				handover.Close(l.GetFd())
			}
			return conflicts
		})
		err = n.inheritCluster(state.GetCluster())
	})
	return inherited, err
}

// inheritedListener returns the previous binary's listener for a configuration key and an address,
// or nil if there is none. It applies the socket options of lc.
func inheritedListener(inherited []*handoverv1.Listener, key, address string, lc *net.ListenConfig) (net.Listener, error) {
	i := slices.IndexFunc(inherited, func(l *handoverv1.Listener) bool { return l.GetKey() == key && l.GetAddress() == address })
	if i < 0 {
		return nil, nil
	}
	l, err := handover.Listen(inherited[i].GetFd(), lc.Control)
	if err != nil {
		return nil, fmt.Errorf("%s: cannot use the listener of the previous binary: %w", key, err)
	}
	return l, nil
}

// inheritsCompression reports whether any inherited connection has negotiated compression.
func (n *Node) inheritsCompression() (compressed bool) {
	n.upgrades.process.withState(func(state *handoverv1.Process) {
		compressed = slices.ContainsFunc(state.GetSockets(), (*handoverv1.Socket).GetDeflate)
	})
	return compressed
}

// adoptConns serves the connections of the previous binary. If it fails, it has not used them, and
// the upgrade can still be rolled back.
func (n *Node) adoptConns(ctx context.Context, state *handoverv1.Process) error {
	defer n.upgrades.process.restoreGC()
	carrier, err := n.carrier()
	if err != nil {
		return err
	}
	n.upgrades.process.withState(func(state *handoverv1.Process) { endStep(state, "open") }) // a rollback may be reading the state
	n.awaitCluster(ctx)
	n.upgrades.process.withState(func(state *handoverv1.Process) { endStep(state, "nats") })
	n.upgrades.adopting.Store(true)
	defer n.upgrades.adopting.Store(false)
	imported, err := n.system.Import(state.GetActors())
	if err != nil {
		return fmt.Errorf("node: cannot import the connections of the previous binary: %w", err)
	}
	n.upgrades.process.takeState()
	sockets, carried := carrier.Adopt(state.GetSockets(), func(record uint32, t ports.Transport, remote string, bind func(*actors.Conn)) error {
		_, err := imported.Attach(record, actors.AttachParams{Transport: t, Bind: bind, Handshake: ports.Handshake{Remote: remote}})
		return err
	})
	imported.Finish()
	n.access.Gate.Open()
	n.resumeCluster()
	sockets.Thaw()
	endStep(state, "import")
	n.reportUpgrade(state, carried)
	closeKept(state)
	clear(state.PreviousConfig)
	*state = handoverv1.Process{Stop: state.GetStop()} // Run refers to the state until it returns
	return nil
}

// prepareRollback must be deferred by Run. If the node stops before it has adopted its inherited
// connections, prepareRollback updates their state for the previous binary, and turns a panic into
// an error.
func (n *Node) prepareRollback(err *error) {
	waiting := false
	n.upgrades.process.withState(func(state *handoverv1.Process) { waiting = state != nil && n.upgrades.departure == nil })
	if !waiting {
		return
	}
	if reason := recover(); reason != nil {
		n.log.Error("panic while starting after an upgrade", "err", reason, "stack", string(debug.Stack()))
		*err = fmt.Errorf("node: panic: %v", reason)
	}
	if cluster, err := n.exportCluster(); err == nil { // otherwise the inherited state is still the best one
		n.upgrades.process.withState(func(state *handoverv1.Process) { state.Cluster = cluster })
	}
}

// reportUpgrade records and logs the result of the upgrade that has led to this process.
func (n *Node) reportUpgrade(state *handoverv1.Process, carried int) {
	pause := time.Since(time.Unix(0, state.GetPausedAt()))
	var u api.Upgrade
	_ = json.Unmarshal(state.GetUpgrade(), &u) // without a report, the caller learns that the upgrade is unknown
	u.Carried, u.Closed, u.PauseMs = carried, u.Closed+u.Carried-carried, max(pause.Milliseconds(), 0)
	log := n.log.With("node", n.member.Self, "from", u.From, "to", u.To, "carried", u.Carried, "moved", u.Moved, "closed", u.Closed, "pause", pause.Round(time.Millisecond).String(), "steps", describeSteps(state))
	if state.GetPreviousProgram() == 0 {
		u.State = api.UpgradeRolledBack
		log.Error("upgrade rolled back; the old binary serves with its previous configuration", "err", u.Error)
	} else {
		u.State = api.UpgradeDone
		log.Info("upgraded in place")
	}
	n.upgrades.record(u)
}

// endStep records that a step of the pause has ended.
func endStep(state *handoverv1.Process, name string) {
	state.Steps = append(state.Steps, &handoverv1.Step{Name: name, EndedAt: time.Now().UnixNano()})
}

// describeSteps lists the duration of each step of the pause, for the log.
func describeSteps(state *handoverv1.Process) string {
	var steps []string
	began := state.GetPausedAt()
	for _, s := range state.GetSteps() {
		steps = append(steps, fmt.Sprintf("%s %v", s.GetName(), time.Duration(s.GetEndedAt()-began).Round(time.Millisecond)))
		began = s.GetEndedAt()
	}
	return strings.Join(steps, ", ")
}
