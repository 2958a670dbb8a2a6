package messaging

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/fabric/rules"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
)

// inventoryTimeout limits how long Stage waits for external NATS servers to list their streams.
const inventoryTimeout = time.Second

var (
	_ component.Stager  = (*Broker)(nil)
	_ component.Settler = (*Broker)(nil)
)

// Stage implements component.Stager. Only a new version of the stored settings changes how channels are
// stored and shared, because all nodes receive it. The actors have their new rules before Commit is called.
func (br *Broker) Stage(next config.Config) (component.Change, error) {
	if next.Version == br.env.Config().Version {
		return component.Change{}, nil
	}
	staged := rules.Rules{Version: next.Version, Classes: next.Classes(), Activate: func() { br.deps.Reshare(next) }}
	if err := br.checkRules(staged); err != nil {
		return component.Change{}, fmt.Errorf("channels: %w", err)
	}
	before := br.deps.System().Rules()
	return component.Change{Commit: func() error {
		br.fabric.Rules().Set(staged)
		br.deps.System().ReviewSubscriptions(before)
		return nil
	}}, nil
}

func (br *Broker) checkRules(next rules.Rules) error {
	if br.env.IsCatchingUp() {
		return nil // the cluster already uses these rules, and this node's own are no basis for a comparison
	}
	if homes := br.inbox.homes; homes != nil {
		if err := homes.CheckClasses(next.Classes); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), inventoryTimeout)
	defer cancel()
	return br.fabric.CheckClasses(ctx, next.Classes)
}

// AwaitSettled implements component.Settler.
func (br *Broker) AwaitSettled(ctx context.Context) error { return br.fabric.Rules().Await(ctx) }

// subscribers connects the fabric to the topics of the actors.
type subscribers struct{ *Broker }

// Suspend implements rules.Subscribers.
func (s subscribers) Suspend(selects func(channel string) bool) bool {
	return s.deps.System().SuspendChannels(selects)
}

// Resume implements rules.Subscribers. It bypasses the webhooks, because the channels have stayed occupied.
func (s subscribers) Resume() bool {
	if s.inbox.homes != nil {
		return s.deps.System().ResumeChannels(s.inbox.homes.Subscribe)
	}
	return s.deps.System().ResumeChannels(s.fabric.Subscribe)
}
