package webhook

import (
	"context"

	"hawser/proto/support/wakeup"
)

// Pause stops the delivery of journal events until resume is called, and waits until the senders
// have saved their checkpoints. Afterward, they load the checkpoints again and reread the journal,
// so both may be replaced in the meantime. Run must be running. Calls must not overlap.
func (s *Service) Pause(ctx context.Context) (resume func(), err error) {
	stopped := make(chan struct{}, 1)
	s.paused.Store(&stopped)
	wakeup.Send(s.changed)
	resume = func() {
		s.paused.Store(nil)
		wakeup.Send(s.changed)
	}
	select {
	case <-stopped:
		return resume, nil
	case <-ctx.Done():
		resume()
		return nil, context.Cause(ctx)
	}
}
