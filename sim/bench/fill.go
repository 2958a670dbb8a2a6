package bench

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/bytesize"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

const (
	maxRetained    = 1_000_000 // the limit of history_messages
	fillBatchBytes = 512 << 10 // a batch ends when its payloads have reached this size
	fillBatches    = 4         // the number of requests in progress
	// coolingTime exceeds the 10 seconds for which NATS caches a block of messages after its last use.
	coolingTime = 12 * time.Second
)

// fillBackoff is the delay before a batch that has failed is sent again.
var fillBackoff = backoff.Policy{First: publishRetry, Max: 8 * time.Second}

// filling is the history that a benchmark stores before its clients connect. The last messages of the
// channels lie evenly in the stream, so that the channels are of every age. Each filler between them belongs to a channel
// whose last message is still to come. The ledger does not know these messages, because a client's first subscription
// starts after them.
type filling struct {
	channels     []string // in the order of their last messages
	payloadBytes int
	fillers      int
}

// newFilling plans at least the given size of payloads. It shuffles the channels in place, because clients that
// subscribed in the order of the stream would nearly always find their block in the cache.
func newFilling(size bytesize.Size, payloadBytes int, channels []string) *filling {
	rand.New(rand.NewPCG(2, 2)).Shuffle(len(channels), func(i, j int) {
		channels[i], channels[j] = channels[j], channels[i]
	})
	f := &filling{channels: channels, payloadBytes: payloadBytes}
	f.fillers = max(0, (int(size)+payloadBytes-1)/payloadBytes-len(channels))
	return f
}

func (f *filling) messages() int { return len(f.channels) + f.fillers }

// size returns the size of all payloads.
func (f *filling) size() bytesize.Size { return bytesize.Size(f.messages() * f.payloadBytes) }

// retained returns a limit per channel that holds the filling. It is twice what the busiest channel can expect, and at
// least the usual limit. It accepts a nil receiver.
func (f *filling) retained() int {
	if f == nil {
		return maxStored
	}
	channels := float64(len(f.channels))
	return min(max(int(2*float64(f.fillers)/channels*(math.Log(channels)+1)), maxStored), maxRetained)
}

// batches returns the publications in the order of the stream.
func (f *filling) batches() iter.Seq[[]*appv1.PublishRequest] {
	return func(yield func([]*appv1.PublishRequest) bool) {
		data, rng := randomJSON(f.payloadBytes), rand.New(rand.NewPCG(3, 3))
		var batch []*appv1.PublishRequest
		total, rest, bytes := f.messages(), f.channels, 0
		for i := range total {
			r := &appv1.PublishRequest{Tenant: scaleTenant, IdempotencyKey: "fill-" + strconv.Itoa(i), Data: data}
			if ended := len(f.channels) - len(rest); ended < (i+1)*len(f.channels)/total {
				r.Channel, rest = rest[0], rest[1:]
			} else {
				r.Channel = rest[rng.IntN(len(rest))]
			}
			batch, bytes = append(batch, r), bytes+len(r.Data)
			if len(batch) == apiBatch || bytes >= fillBatchBytes || i == total-1 {
				if !yield(batch) {
					return
				}
				batch, bytes = nil, 0
			}
		}
	}
}

// randomJSON returns a JSON string of random letters that has the given size with its quotes.
func randomJSON(size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = 'a' + rand.N[byte](26)
	}
	b[0], b[size-1] = '"', '"'
	return b
}

// run stores the history through the plan's APIs, and waits until the servers' caches have expired. It fails if
// measure, which returns the stored bytes, shows that the servers have not kept the history.
func (f *filling) run(ctx context.Context, plan populationPlan, r *Run, measure func() (float64, error)) error {
	began := time.Now()
	if err := f.publish(ctx, plan); err != nil {
		return err
	}
	took := time.Since(began)
	if err := pause(ctx, coolingTime); err != nil {
		return err
	}
	stored, err := measure()
	if err != nil {
		return err
	}
	if stored < float64(f.size()) {
		return fmt.Errorf("only %.0f of %d bytes are stored; check the limits and the storage of the history rule",
			stored, f.size())
	}
	r.add("filled_channels_count", float64(len(f.channels)))
	r.add("stored_megabytes", stored/1e6)
	r.add("fill_seconds", took.Seconds())
	return nil
}

func (f *filling) publish(ctx context.Context, plan populationPlan) error {
	traffic, err := newScaleTraffic(plan)
	if err != nil {
		return err
	}
	defer traffic.close()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(fillBatches)
	for batch := range f.batches() {
		group.Go(func() error { return traffic.storeAll(ctx, batch) })
		if ctx.Err() != nil {
			break
		}
	}
	return group.Wait()
}

// storeAll repeats a batch until all of its publications are confirmed, for at most stallTimeout.
func (t *scaleTraffic) storeAll(ctx context.Context, batch []*appv1.PublishRequest) error {
	ctx, cancel := withTimeLimit(ctx, stallTimeout)
	defer cancel()
	for attempt := 0; ; attempt++ {
		err := t.attemptAll(ctx, batch)
		if err == nil {
			return nil
		}
		if !ticks.Sleep(ctx, fillBackoff.Delay(attempt)) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// attemptAll sends a batch once.
func (t *scaleTraffic) attemptAll(ctx context.Context, batch []*appv1.PublishRequest) error {
	if t.app != nil {
		return t.postBatch(ctx, t.nextNode(), batch)
	}
	var request appv1.BatchRequest
	for _, publish := range batch {
		request.Commands = append(request.Commands, &appv1.BatchRequest_Command{
			Body: &appv1.BatchRequest_Command_Publish{Publish: publish},
		})
	}
	return callBatch(ctx, t.nextAPI(), &request)
}

// measureStreams waits until all replicas are current, and returns the size of the messages on the disk of the
// node that leads historyStream.
func measureStreams(ctx context.Context, c *testbed.Cluster) (float64, error) {
	if err := awaitReplicas(ctx, c); err != nil {
		return 0, err
	}
	leader, err := streamLeader(ctx, c)
	if err != nil {
		return 0, err
	}
	m, err := leader.Metrics(ctx)
	return m["hawser_fabric_disk_stored_bytes"], err
}
