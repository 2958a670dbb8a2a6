package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	appv1 "hawser/proto/app/v1"
)

// reactions lists the results that count the cluster's reactions to a node that seems unhealthy, each with a part of
// its log record. Unlike a metric, the log is complete even if its node is killed, upgraded or too busy to respond.
var reactions = [...]struct{ result, text string }{
	{"evacuations_count", "evacuation started"},
	{"weight_changes_count", "effective weight is now"},
}

// reactionMeter counts the reactions in the nodes' logs. The zero value is ready, and safe for concurrent use.
type reactionMeter struct{ counts [len(reactions)]atomic.Int64 }

func (m *reactionMeter) record(line []byte) {
	for i, r := range reactions {
		if bytes.Contains(line, []byte(r.text)) {
			m.counts[i].Add(1)
		}
	}
}

// take returns the counts since the previous call.
func (m *reactionMeter) take() (values []Value) {
	for i, r := range reactions {
		values = append(values, Value{r.result, float64(m.counts[i].Swap(0))})
	}
	return values
}

// takeMeasurements returns the results that all steps share, for the time since the previous call.
func (s *scaleRun) takeMeasurements(ctx context.Context, step string) ([]Value, error) {
	usage, err := s.takeUsage()
	if err != nil {
		return nil, err
	}
	epoch, err := s.readEpoch(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the epoch of the history: %w", err)
	}
	values := append(s.reactions.take(), s.recordEpoch(step, epoch))
	values = append(values, s.takeReads(ctx, step)...)
	return append(values, usage...), nil
}

// recordEpoch returns the number of epochs that are known to have ended since the previous call. No step loses a
// stored message, so a new epoch makes the command fail.
func (s *scaleRun) recordEpoch(step, epoch string) Value {
	ended := Value{Name: "ended_epochs_count"}
	if s.epoch != "" && s.epoch != epoch {
		ended.Value = 1
		s.broken = errors.Join(s.broken, fmt.Errorf("%s: the epoch %s of the history has ended", step, s.epoch))
	}
	s.epoch = epoch
	return ended
}

// readEpoch returns the epoch of historyStream. It asks one node after another until one responds.
func (s *scaleRun) readEpoch(ctx context.Context) (string, error) {
	traffic, err := newScaleTraffic(s.plan)
	if err != nil {
		return "", err
	}
	defer traffic.close()
	request := &appv1.HistoryRequest{Tenant: scaleTenant, Channel: s.plan.personalChannel(0), Newest: true, Limit: 1}
	var response appv1.HistoryResponse
	err = retryPatiently(ctx, func(ctx context.Context) error {
		return traffic.nextAPI().Call(ctx, "history", request, &response)
	})
	if err == nil && response.Position.GetIncarnation() == "" {
		err = errors.New("the response has no position")
	}
	return response.Position.GetIncarnation(), err
}
