//go:build slow

package clustered

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
)

// This file has the traffic of the storage part.

// quietRules takes the storage, history_messages and history_bytes.
const quietRules = `
channels:
  - {pattern: "quiet:*", subscribe: allow, class: history, storage: %[1]s,
     history_messages: %[2]d, history_bytes: %[3]d}
  - {pattern: "board:*", subscribe: allow, class: state, storage: %[1]s, state_bytes: 64MiB}
`

// These are the streams of quietRules.
const quietStream, boardStream = "HW_hw_quiet*", "HW_hw_STATE_board*"

const (
	quietChannels = 300 // a lane reads digests from 256 channels on
	boardChannels = 12
	// The bulk channels have no subscribers. They fill the blocks and the Raft log of the quiet channels' stream.
	bulkChannels, bulkBytes = 128, 3 << 10
	// boardKeys is the number of keys in a state. Update n of a channel sets the key n and deletes the key n-boardKeys.
	boardKeys = 4
)

// A source starts tasks at random times.
type source struct {
	interval time.Duration // mean time between two tasks
	draw     func(*rand.Rand) (task func(context.Context))
}

func (r *storageRun) sources() []source {
	writes := func(from []*channel, most, padding int, skew float64) func(*rand.Rand) func(context.Context) {
		return func(rng *rand.Rand) func(context.Context) {
			m, channels := r.pickNode(rng), pickChannels(rng, from, 1+rng.IntN(most), skew)
			return func(ctx context.Context) {
				if err := r.write(ctx, m, padding, channels...); err != nil {
					r.log.Info("a write failed", "node", m.id, "err", err)
				}
			}
		}
	}
	return []source{
		{250 * time.Millisecond, writes(r.record.quiet, 8, 100, 3)},
		{400 * time.Millisecond, writes(r.record.bulk, 4, bulkBytes, 1)},
		{700 * time.Millisecond, writes(r.record.boards, 1, 300, 2)},
		{2 * time.Second, writes([]*channel{r.record.busy}, 1, keptPadding, 1)},
		{500 * time.Millisecond, writes(r.record.purged, 1, 0, 1)},
		{2 * time.Second, r.drawPurge},
		{500 * time.Millisecond, func(rng *rand.Rand) func(context.Context) { return r.drawVisit(rng, false) }},
		{100 * time.Millisecond, func(rng *rand.Rand) func(context.Context) { return r.drawVisit(rng, true) }},
	}
}

// pickNode prefers the nodes that a load balancer would use.
func (r *storageRun) pickNode(rng *rand.Rand) *member {
	order := rng.Perm(len(r.nodes))
	return r.nodes[order[max(0, slices.IndexFunc(order, func(i int) bool { return r.nodes[i].isServing() }))]]
}

// pickChannels returns up to count different channels. A skew above 1 favors the first ones.
func pickChannels(rng *rand.Rand, from []*channel, count int, skew float64) (picked []*channel) {
	for range count {
		if c := from[int(math.Pow(rng.Float64(), skew)*float64(len(from)))]; !slices.Contains(picked, c) {
			picked = append(picked, c)
		}
	}
	return picked
}

// fillChannels writes to most channels. The others start empty.
func (r *storageRun) fillChannels(ctx context.Context) error {
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	if err := errors.Join(r.fillKept(ctx), r.fillDormant(ctx)); err != nil {
		return err
	}
	return eventually(ctx, func(ctx context.Context) error {
		return r.write(ctx, r.nodes[0], 0, r.record.quiet[:quietChannels*9/10]...)
	})
}

// write sends one call, which is never repeated. It omits the channels that have a call in progress.
func (r *storageRun) write(ctx context.Context, m *member, padding int, channels ...*channel) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	writes := r.record.begin(channels, padding)
	if len(writes) == 0 {
		return errors.New("the channels are busy")
	}
	answers, err := r.call(ctx, m, writes, fmt.Appendf(nil, `"%d %s"`, writes[0].id, strings.Repeat("x", padding)))
	for i, w := range writes {
		switch {
		case i >= len(answers):
			r.record.abandon(w)
		case answers[i].Error != nil:
			r.record.abandon(w)
			err = fmt.Errorf("%s: %s", w.channel.name, answers[i].Error.Message)
		default:
			r.record.confirm(w, m.id, answers[i].Position)
		}
	}
	return err
}

// call uses the API method that suits the writes, and returns an answer for each.
func (r *storageRun) call(
	ctx context.Context, m *member, writes []*write, data []byte,
) ([]*appv1.BroadcastResponse_Answer, error) {
	first := writes[0]
	if len(writes) > 1 {
		request, response := &appv1.BroadcastRequest{Data: data}, &appv1.BroadcastResponse{}
		for _, w := range writes {
			request.Channels = append(request.Channels, w.channel.name)
		}
		err := r.api(m).Call(ctx, "broadcast", request, response)
		return response.Answers, err
	}
	var position *clientv1.Position
	var err error
	if first.channel.kind == stateKind {
		var response appv1.UpdateResponse
		err = r.api(m).Call(ctx, "update", &appv1.UpdateRequest{Channel: first.channel.name, Ops: []*clientv1.Operation{
			{Op: "set", Key: strconv.Itoa(first.index), Data: data},
			{Op: "delete", Key: strconv.Itoa(first.index - boardKeys)},
		}}, &response)
		position = response.Position
	} else {
		var response appv1.PublishResponse
		err = r.api(m).Call(ctx, "publish", &appv1.PublishRequest{Channel: first.channel.name, Data: data}, &response)
		position = response.Position
	}
	if err != nil {
		return nil, err
	}
	return []*appv1.BroadcastResponse_Answer{{Position: position}}, nil
}
