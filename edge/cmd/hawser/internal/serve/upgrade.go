package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/transport/handover"
)

// takeoverTimeout is how long a new binary may take to serve the connections that it has
// inherited. After that time, the upgrade is rolled back.
const takeoverTimeout = 20 * time.Second

// answerCheck tells a running node whether this binary can take over from it.
func answerCheck(p command.Process, s *command.Sources) error {
	return handover.Answer(p.Stdin, p.Stdout, node.Version(), ring.CommandSet, func(running handover.Request) error {
		cfg, err := s.Load()
		if err != nil {
			return err
		}
		return node.CheckUpgrade(cfg, running)
	})
}

// serveInProcess runs a node that can replace the binary of its process. It does not return if the
// node is upgraded, or if it has inherited connections and cannot start.
func serveInProcess(ctx context.Context, p command.Process, s *command.Sources, open opener) error {
	// The next binary must not inherit the values that node.env had when the process started. They
	// would override the file, and could restore a revoked token.
	process, err := node.OpenProcess(slices.Concat(os.Args[:1], p.Args), s.Settings().Environ)
	if err != nil {
		return err
	}
	timer := time.AfterFunc(takeoverTimeout, func() {
		// Returns unless sockets are waiting.
		_ = process.RollBack(fmt.Errorf("the new binary did not start within %v", takeoverTimeout))
	})
	defer timer.Stop()
	cfg, err := process.Config(s.Load)
	if err == nil {
		service := newService(p, s, cfg, open)
		service.owner = process
		err = service.run(ctx, func(server) bool {
			timer.Stop() // it would otherwise roll back the next upgrade
			return true
		})
		if err != nil && !errors.Is(err, errKilled) && !errors.Is(err, node.ErrHandover) {
			process.RetryRollback(ctx, err, service.log)
		}
	}
	switch {
	case err == nil, errors.Is(err, errKilled):
		return err
	case errors.Is(err, node.ErrHandover):
		return process.Exec()
	}
	return process.RollBack(err)
}

// upgradable is a server that can replace the binary of its process.
type upgradable interface {
	Upgrade(ctx context.Context, dry bool) (api.Upgrade, error)
	RunsIn(*node.Process)
}

var _ upgradable = (*node.Node)(nil)

// allowUpgrades lets the server replace the process's binary, and relays the signal that requests
// an upgrade. The returned channel reports when the server pauses and resumes.
func (s *service) allowUpgrades(n server, signals chan<- os.Signal) <-chan bool {
	u, ok := n.(upgradable)
	if !ok || s.owner == nil {
		return nil
	}
	u.RunsIn(s.owner)
	if handover.Signal != nil {
		s.process.Notify(signals, handover.Signal)
		s.process.Notify(s.owner.StopSignals, os.Interrupt, syscall.SIGTERM)
	}
	pauses := make(chan bool, 2) // one pause and its end; never closed
	s.owner.OnPause = func(paused bool) {
		select {
		case pauses <- paused:
		default:
		}
	}
	return pauses
}

// upgrade starts an upgrade in response to a signal. The node logs the result.
func (s *service) upgrade(ctx context.Context, n upgradable) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // lets the upgrade proceed
	s.log.Info("received a signal to upgrade; checking the new binary")
	_, _ = n.Upgrade(ctx, false)
}
