package bench

import (
	"context"
	"slices"
)

// scaleRules precede historyRule. They are those of "hawser cluster init", and a prefix that NATS cannot
// tell from the channels with history.
const scaleRules = "{pattern: 'fire.>', subscribe: token, publish: token, publish_to: channel}, " +
	"{pattern: 'typing:*', subscribe: token}, " +
	"{pattern: 'state:*', subscribe: token, publish: token, class: state}"

// planFilling returns the history for all clients, including those of the phase "costs", or nil without --fill.
func (s *scaleRun) planFilling() *filling {
	o := s.options
	if o.fill.size == 0 {
		return nil
	}
	channels := populationPlan{Clients: o.conns, Channels: o.channels}.historyChannels()
	if slices.Contains(o.phases, "costs") {
		for _, personal := range s.costPlan().historyChannels() {
			channels = append(channels, personal)
			for i := range costHistories {
				channels = append(channels, costChannel(filledCostPrefix, personal, i))
			}
		}
	}
	return newFilling(o.fill.size, o.payload, channels)
}

// fill stores the history of --fill.
func (s *scaleRun) fill(ctx context.Context, r *Run) error {
	if err := awaitReplicas(ctx, s.cluster); err != nil {
		return err
	}
	s.progress("storing %d MB of history for %d channels", s.filling.size()/1e6, len(s.filling.channels))
	plan := s.plan
	plan.APIs = plan.APIs[:minScaleNodes] // a client node would only add a hop
	return s.filling.run(ctx, plan, r, func() (float64, error) { return measureStreams(ctx, s.cluster) })
}
