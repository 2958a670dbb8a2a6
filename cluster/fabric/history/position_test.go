package history

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	clientv1 "hawser/proto/client/v1"
)

func TestPublicationHasAPositionWhileChecksFail(t *testing.T) {
	var failure error
	s := newLookedAt(func(_ context.Context, good *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
		return good, failure
	})
	positionDuringFailure := func() (at *clientv1.Position) {
		failure = errors.New("the disk is slow")
		s.invalidate()
		s.PositionOf(s.Baseline(), 7, false, func(p *clientv1.Position) { at = p })
		s.runCheck(t.Context())
		s.mu.Lock()
		waiting := s.waiters
		s.waiters = nil
		s.mu.Unlock()
		for _, w := range waiting { // as if the failure had outlasted an election
			w.fn(CheckResult{}, s.closeError())
		}
		return at
	}
	if got := positionDuringFailure(); got != nil {
		t.Errorf("before the first check: got %v, want no position", got)
	}
	failure = nil
	s.runCheck(t.Context())
	epoch, _ := s.Current()
	if got := positionDuringFailure(); got.GetSeq() != 7 || got.GetIncarnation() != epoch || epoch == "" {
		t.Errorf("got %v, want 7 in the last known epoch %q", got, epoch)
	}
}
