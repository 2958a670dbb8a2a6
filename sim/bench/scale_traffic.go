package bench

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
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
	// maxRepeatTime is less than the two minutes for which a stream recognizes an idempotency key.
	maxRepeatTime = time.Minute
)

// scaleFeed is a personal channel or a room.
type scaleFeed struct {
	*ledger.Feed
	owner *roamer     // nil for a room, and for a channel of the bare stream
	busy  atomic.Bool // a publication is in progress
}

// scaleTraffic publishes to random channels of a population, through the application API of all nodes in turn.
type scaleTraffic struct {
	// Immutable after start.
	apis            []*app.Client
	urls            []string // of the apis
	key             string
	app             *appPlan // nil except in the app benchmark
	transport       *http.Transport
	personal, rooms []*scaleFeed
	stop            context.CancelFunc // ends the publishLoop goroutines and their publications
	stopLoops       context.CancelFunc // ends only the publishLoop goroutines

	running    sync.WaitGroup // the two publishLoop goroutines and their publications
	turns      atomic.Uint64
	confirmed  atomic.Int64
	failed     atomic.Int64 // attempts
	firstError atomic.Pointer[string]
}

func newScaleTraffic(plan populationPlan) (*scaleTraffic, error) {
	key, err := textfile.Read(filepath.Join(plan.ConfigDir, config.APIKeyFile))
	if err != nil {
		return nil, err
	}
	t := &scaleTraffic{urls: plan.APIs, transport: &http.Transport{MaxIdleConnsPerHost: storeBatches}, stop: func() {}}
	if plan.App != nil {
		t.key, t.app, t.transport.MaxIdleConnsPerHost = strings.TrimSpace(key), plan.App, sweepCallers
	}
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

// start publishes at the planned rates until finish or close is called. It may be called again after finish.
func (t *scaleTraffic) start(ctx context.Context, plan populationPlan) {
	ctx, t.stop = context.WithCancel(ctx)
	loops, stopLoops := context.WithCancel(ctx)
	t.stopLoops = stopLoops
	t.running.Go(func() { t.publishLoop(ctx, loops, t.personal, plan.PublishRate, plan.MaxPublishing) })
	t.running.Go(func() { t.publishLoop(ctx, loops, t.rooms, plan.RoomRate, plan.MaxPublishing) })
}

// finish starts no further publications, and waits up to ledgerTimeout for those in progress.
func (t *scaleTraffic) finish() {
	t.stopLoops()
	defer t.stop()
	defer time.AfterFunc(ledgerTimeout, t.stop).Stop()
	t.running.Wait()
}

func (t *scaleTraffic) close() {
	t.stop()
	t.running.Wait()
	t.transport.CloseIdleConnections()
}

func (t *scaleTraffic) nextNode() int { return int(t.turns.Add(1) % uint64(len(t.apis))) }

func (t *scaleTraffic) nextAPI() *app.Client { return t.apis[t.nextNode()] }

// publishLoop starts publications at a fixed rate until loop is done, without waiting for earlier ones.
func (t *scaleTraffic) publishLoop(ctx, loop context.Context, feeds []*scaleFeed, rate float64, most int) {
	interval, limit := intervalOf(rate), int64(maxPublishing)
	if t.app != nil { // a server that stalls must not receive less work
		limit = int64(len(feeds))
	}
	limit = cmp.Or(int64(most), limit)
	var publishing atomic.Int64
	due := time.Now().Add(rand.N(interval)) // the populations must not publish in step
	for ; ticks.Sleep(loop, time.Until(due)); due = due.Add(interval) {
		if publishing.Load() >= limit {
			continue
		}
		f := t.claimFeed(feeds)
		if f == nil {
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

// claimFeed marks a random feed as busy, or returns nil if it already is. The app benchmark then tries the
// following feeds, so that only the servers can lower its rate.
func (t *scaleTraffic) claimFeed(feeds []*scaleFeed) *scaleFeed {
	first := rand.IntN(len(feeds))
	for i := range feeds {
		f := feeds[(first+i)%len(feeds)]
		if wasBusy := f.busy.Swap(true); !wasBusy {
			return f
		}
		if t.app == nil {
			break
		}
	}
	return nil
}

// publish sends the next number of a room, or of any channel with history of a personal feed's owner.
// It continues until a node has confirmed a publication with history.
func (t *scaleTraffic) publish(ctx context.Context, f *scaleFeed) {
	if f.owner != nil {
		f = &scaleFeed{Feed: f.owner.pickFeed(), owner: f.owner}
	}
	began := time.Now()
	for n := f.Begin(); !t.repeat(ctx, f, n, began); {
		n = f.GiveUp()
	}
}

// repeat sends one number until a node confirms it. It returns false if it has given up after maxRepeatTime.
func (t *scaleTraffic) repeat(ctx context.Context, f *scaleFeed, n uint64, began time.Time) (isOver bool) {
	request := &appv1.PublishRequest{Tenant: scaleTenant, Channel: f.Name, Data: f.Payload(n)}
	if t.app != nil {
		request.Data = t.app.extend(request.Data)
	}
	if f.Class == ledger.History {
		request.IdempotencyKey = f.Name + "-" + strconv.FormatUint(n, 10)
	}
	if f.owner != nil {
		f.owner.expect(request.Data, began)
	}
	for end := time.Now().Add(maxRepeatTime); time.Now().Before(end); {
		node, err := t.attempt(ctx, request)
		if err == nil {
			f.Confirm(t.urls[node])
			t.confirmed.Add(1)
			return true
		}
		t.failed.Add(1)
		t.firstError.CompareAndSwap(nil, new("publish: "+err.Error()))
		if f.Class == ledger.Fire || !ticks.Sleep(ctx, publishRetry) {
			return true
		}
	}
	return false
}

// attempt sends a publication once, and returns the node that it has used.
func (t *scaleTraffic) attempt(ctx context.Context, request *appv1.PublishRequest) (node int, err error) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	node = t.nextNode()
	if t.app != nil {
		return t.postBalanced(ctx, node, request)
	}
	return node, t.apis[node].Call(ctx, "publish", request, nil)
}
