package bench

import (
	"context"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/client/app"
	"hawser/edge/node/config"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
	"hawser/sim/testbed/ledger"
)

const (
	// maxPublishing limits a population's unconfirmed publications of each class. At the limit, it skips new ones.
	maxPublishing  = 64
	publishTimeout = 3 * time.Second // for one attempt
	publishRetry   = 250 * time.Millisecond
)

// scaleFeed is a personal channel or a room.
type scaleFeed struct {
	*ledger.Feed
	owner *roamer     // nil for a room
	busy  atomic.Bool // a publication is in progress
}

// scaleTraffic publishes to random channels of a population, through the application API of all nodes in turn.
type scaleTraffic struct {
	// Immutable after start.
	apis            []*app.Client
	urls            []string // of the apis
	transport       *http.Transport
	personal, rooms []*scaleFeed
	stop            context.CancelFunc

	running   sync.WaitGroup // the two publishLoop goroutines and their publications
	turns     atomic.Uint64
	confirmed atomic.Int64
}

func newScaleTraffic(plan populationPlan) (*scaleTraffic, error) {
	key, err := textfile.Read(filepath.Join(plan.ConfigDir, config.APIKeyFile))
	if err != nil {
		return nil, err
	}
	t := &scaleTraffic{urls: plan.APIs, transport: &http.Transport{MaxIdleConnsPerHost: storeBatches}, stop: func() {}}
	t.turns.Store(uint64(rand.IntN(len(plan.APIs))))
	for _, url := range plan.APIs {
		api, err := app.New(app.Config{URLs: []string{url}, Key: key, Transport: t.transport})
		if err != nil {
			return nil, err
		}
		t.apis = append(t.apis, api)
	}
	return t, nil
}

// start publishes at the planned rates until close is called.
func (t *scaleTraffic) start(ctx context.Context, plan populationPlan) {
	ctx, t.stop = context.WithCancel(ctx)
	t.running.Go(func() { t.publishLoop(ctx, t.personal, plan.PublishRate) })
	t.running.Go(func() { t.publishLoop(ctx, t.rooms, plan.RoomRate) })
}

func (t *scaleTraffic) close() {
	t.stop()
	t.running.Wait()
	t.transport.CloseIdleConnections()
}

func (t *scaleTraffic) nextNode() int { return int(t.turns.Add(1) % uint64(len(t.apis))) }

func (t *scaleTraffic) nextAPI() *app.Client { return t.apis[t.nextNode()] }

// publishLoop starts publications at a fixed rate, without waiting for earlier ones.
func (t *scaleTraffic) publishLoop(ctx context.Context, feeds []*scaleFeed, rate float64) {
	interval := intervalOf(rate)
	var publishing atomic.Int64
	due := time.Now().Add(rand.N(interval)) // the populations must not publish in step
	for ; ticks.Sleep(ctx, time.Until(due)); due = due.Add(interval) {
		f := feeds[rand.IntN(len(feeds))]
		if publishing.Load() >= maxPublishing || f.busy.Swap(true) {
			continue
		}
		publishing.Add(1)
		t.running.Go(func() {
			defer publishing.Add(-1)
			defer f.busy.Store(false)
			t.publish(ctx, f)
		})
	}
}

// publish sends a feed's next number. It repeats a publication with history until a node confirms it.
func (t *scaleTraffic) publish(ctx context.Context, f *scaleFeed) {
	n := f.Begin()
	request := &appv1.PublishRequest{Tenant: scaleTenant, Channel: f.Name, Data: f.Payload(n)}
	if f.Class == ledger.History {
		request.IdempotencyKey = f.Name + "-" + strconv.FormatUint(n, 10)
		f.owner.expect(request.Data)
	}
	for {
		attempt, cancel := context.WithTimeout(ctx, publishTimeout)
		node := t.nextNode()
		err := t.apis[node].Call(attempt, "publish", request, nil)
		cancel()
		if err == nil {
			f.Confirm(t.urls[node])
			t.confirmed.Add(1)
			return
		}
		if f.Class == ledger.Fire || !ticks.Sleep(ctx, publishRetry) {
			return
		}
	}
}
