//go:build slow

package clustered

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/ticks"
)

// settledWithin is how long after the break of a link its ends may still lead a stream.
const settledWithin = 30 * time.Second

// checkLeaders checks that the third core node leads all streams if the link between the other two is broken.
// A leader at either end would cause repeated elections. Call it when the fault has lasted for the step's length.
func (r *run) checkLeaders(ctx context.Context, s step) (err error) {
	if s.action != cutLink || !s.isCore(s.node) || !s.isCore(s.other) {
		return nil
	}
	third := r.nodes[s.cores[slices.IndexFunc(s.cores, func(n int) bool { return n != s.node && n != s.other })]]
	waiting, cancel := context.WithTimeout(ctx, settledWithin-s.length)
	defer cancel()
	// After a timeout, the last attempt's error is returned, because it names the cause.
	_ = ticks.Await(waiting, pollInterval, func() bool {
		err = r.checkLeadsAll(ctx, third)
		return err == nil
	})
	return err
}

// checkLeadsAll asks NATS, because the admin API reports the leaders as of the node's last periodic check.
func (r *run) checkLeadsAll(ctx context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := r.connectNATS(ctx, m)
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	list, count := js.ListStreams(ctx), 0
	for stream := range list.Info() {
		count++
		if stream.Cluster == nil || stream.Cluster.Leader != m.id {
			err = fmt.Errorf("%s reaches both ends of the link, but does not lead stream %s: %+v",
				m.id, stream.Config.Name, stream.Cluster)
		}
	}
	if list.Err() != nil {
		return fmt.Errorf("listing the streams on %s: %w", m.id, list.Err())
	}
	if count == 0 {
		return fmt.Errorf("%s lists no streams", m.id)
	}
	return err
}
