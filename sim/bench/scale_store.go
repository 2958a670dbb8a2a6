package bench

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/edge/client/app"
	appv1 "hawser/proto/app/v1"
	"hawser/sim/testbed"
)

// The workload of the phase "store".
const (
	storeChannels = 1_270_000 // the publications go to these channels in turn
	storeBatches  = 8         // the number of requests in progress
)

// store measures how many publications per second the stream of one history rule can store, and the
// CPU time that each costs the stream's leader.
func (s *scaleRun) store(ctx context.Context, r *Run) error {
	leader, err := streamLeader(ctx, s.cluster)
	if err != nil {
		return err
	}
	traffic, err := newScaleTraffic(s.plan)
	if err != nil {
		return err
	}
	defer traffic.close()
	var sent atomic.Int64
	began := time.Now()
	all, ofLeader, err := s.measureBusyCPUs(ctx, []*testbed.Node{leader}, func() error {
		group, ctx := errgroup.WithContext(ctx)
		for range storeBatches {
			group.Go(func() (err error) {
				for err == nil && time.Since(began) < s.options.duration {
					err = s.storeBatch(ctx, traffic.apis[len(traffic.apis)-1], int(sent.Add(apiBatch)))
				}
				return err
			})
		}
		return group.Wait()
	})
	if err != nil {
		return err
	}
	rate := float64(sent.Load()) / time.Since(began).Seconds()
	r.add("publications_per_second", rate)
	r.add("cpu_us", all/rate*1e6)
	r.add("of_which_on_leader_us", ofLeader/rate*1e6)
	return nil
}

func (s *scaleRun) storeBatch(ctx context.Context, api *app.Client, first int) error {
	var request appv1.BatchRequest
	for i := range apiBatch {
		publish := &appv1.PublishRequest{
			Tenant:  scaleTenant,
			Channel: "store." + strconv.Itoa((first+i)%storeChannels),
			Data:    fmt.Appendf(nil, `"%0*d"`, s.options.payload-len(`""`), i),
		}
		request.Commands = append(request.Commands, &appv1.BatchRequest_Command{
			Body: &appv1.BatchRequest_Command_Publish{Publish: publish},
		})
	}
	return callBatch(ctx, api, &request)
}

// callBatch sends a batch, and returns an error unless all of its commands have succeeded.
func callBatch(ctx context.Context, api *app.Client, request *appv1.BatchRequest) error {
	var response appv1.BatchResponse
	if err := api.Call(ctx, "batch", request, &response); err != nil {
		return err
	}
	for _, answer := range response.Answers {
		if e := answer.GetError(); e != nil {
			return fmt.Errorf("%d commands of a batch failed; first error: %d %s", response.Failed, e.Code, e.Message)
		}
	}
	return nil
}
