package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/admin/api"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Adopt serves the connections of the previous binary, if there is one. If it fails, it has not used
// them, and the upgrade can still be rolled back.
func (up *Upgrader) Adopt(ctx context.Context) error {
	state := up.state.previous
	if state == nil {
		return nil
	}
	carrier, err := up.carrier()
	if err != nil {
		return err
	}
	// A rollback may be reading the state.
	up.state.process.withState(func(state *handoverv1.Process) { endStep(state, "open") })
	up.awaitCluster(ctx)
	up.state.process.withState(func(state *handoverv1.Process) { endStep(state, "nats") })
	defer up.deps.Actors.HoldTicks()() // the first tick repeats the subscriptions that have failed
	imported, err := up.system.Import(state.GetActors())
	if err != nil {
		return fmt.Errorf("node: cannot import the connections of the previous binary: %w", err)
	}
	up.state.process.takeState()
	sockets, carried := carrier.Adopt(state,
		func(record uint32, t ports.Transport, remote string, bind func(*actors.Conn)) error {
			_, err := imported.Attach(record, actors.AttachParams{
				Transport: t,
				Bind:      bind,
				Handshake: ports.Handshake{Remote: remote},
			})
			return err
		})
	imported.Finish()
	up.deps.Access.Gate.Open()
	up.resumeCluster()
	if replay := up.state.inherited.GetReplay(); replay.GetStandIn() == "" && len(replay.GetLanes()) == 0 {
		// Nothing would buffer the publications of the node's own clients.
		up.awaitSubscriptions(ctx, clusterWait)
	}
	sockets.Thaw()
	endStep(state, "import")
	up.carried, up.pause = carried, time.Since(time.Unix(0, state.GetPausedAt()))
	return nil
}

// Replay follows a successful Adopt. It delivers the messages of the pause, and reports the upgrade.
func (up *Upgrader) Replay(ctx context.Context) {
	state := up.state.previous
	if state == nil {
		return
	}
	defer up.state.process.restoreGC()
	up.replayBacklog(ctx)
	up.reportUpgrade(state, up.carried, up.pause)
	closeKept(state)
	clear(state.PreviousConfig)
	*state = handoverv1.Process{Stop: state.GetStop()} // the Handover keeps referring to the state
}

// reportUpgrade records and logs the result of the upgrade that has led to this process.
func (up *Upgrader) reportUpgrade(state *handoverv1.Process, carried int, pause time.Duration) {
	var u api.Upgrade
	_ = json.Unmarshal(state.GetUpgrade(), &u) // without a report, the caller learns that the upgrade is unknown
	u.Carried, u.Closed, u.PauseMs = carried, u.Closed+u.Carried-carried, max(pause.Milliseconds(), 0)
	log := up.env.Log.With("node", up.env.Node, "from", u.From, "to", u.To, "carried", u.Carried,
		"moved", u.Moved, "closed", u.Closed, "pause", pause.Round(time.Millisecond).String(),
		"steps", describeSteps(state))
	if state.GetPreviousProgram() == 0 {
		u.State = api.UpgradeRolledBack
		log.Error("upgrade rolled back; the old binary serves with its previous configuration", "err", u.Error)
	} else {
		u.State = api.UpgradeDone
		log.Info("upgraded in place")
	}
	up.state.record(u)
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
		steps = append(steps,
			fmt.Sprintf("%s %v", s.GetName(), time.Duration(s.GetEndedAt()-began).Round(time.Millisecond)))
		began = s.GetEndedAt()
	}
	return strings.Join(steps, ", ")
}
