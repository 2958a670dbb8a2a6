package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
)

// answerer is a simulated backend that streams answers into state channels. It calls the
// application API over NATS, so each append may be handled by a different node.
type answerer struct {
	// Immutable after startAnswerer.
	cfg  *Config
	name string // for example, "a0"
	nc   *nats.Conn
	stop context.CancelFunc

	running sync.WaitGroup // tracks one goroutine for each channel
}

const (
	answerTokens  = 20
	tokenInterval = 100 * time.Millisecond // mean
	retryInterval = 250 * time.Millisecond
)

// startAnswerer connects a backend that starts the given number of answers per second.
func (c *Config) startAnswerer(number int, rate float64) (*answerer, error) {
	a := &answerer{cfg: c, name: fmt.Sprintf("a%d", number)}
	var err error
	if a.nc, err = c.NATS(stateHome(c.Scenario), a.name); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	a.stop = stop
	targets := stateTargets(c.Scenario)
	for i, to := range targets {
		random := c.newRand(answerRandStream, number<<16+i)
		a.running.Go(func() {
			for n := 0; ticks.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(len(targets))/rate*float64(time.Second))); n++ {
				a.stream(ctx, to, n, random)
			}
		})
	}
	return a, nil
}

func (a *answerer) key(number int) string {
	return fmt.Sprintf("%s%s-%d", event.AnswerPrefix, a.name, number)
}

// stream sends the answer with the given number, and deletes the one before its predecessor.
// Some appends repeat text that is already stored, and some answers are abandoned.
func (a *answerer) stream(ctx context.Context, to Target, number int, random *rand.Rand) {
	tokens := answerTokens
	if random.IntN(8) == 0 {
		tokens /= 2
	}
	var text string
	var previous int // offset of the previous token
	for n := range tokens {
		u := event.Update{Key: a.key(number), Offset: len(text), Ends: n == answerTokens-1}
		if n == 0 && number >= 2 {
			u.Deletes = []string{a.key(number - 2)}
		}
		if random.IntN(5) == 0 {
			u.Offset = previous
		}
		previous, text = len(text), text+fmt.Sprintf("%d·%d ", number, n) // the dot has two bytes
		u.Text = text[u.Offset:]
		if !a.send(ctx, to, u) || !ticks.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(tokenInterval))) {
			return
		}
	}
}

// send repeats an append until it is confirmed or rejected, or updates are stopped. It reports
// whether the append was confirmed.
func (a *answerer) send(ctx context.Context, to Target, u event.Update) bool {
	sent := event.Event{Kind: event.UpdateSent, Client: a.name, Channel: to.FullName(), ID: fmt.Sprintf("%s@%d", u.Key, u.Offset+len(u.Text)), Text: event.Encode(u)}
	for !a.cfg.updatesStopped.Load() {
		a.cfg.RecordEvent(sent)
		at, err := a.request(ctx, to, u)
		e := outcomeOf(sent, at, err)
		a.cfg.RecordEvent(e)
		if err == nil || e.OK || !ticks.Sleep(ctx, retryInterval) {
			return err == nil
		}
	}
	return false
}

// request calls the API's update method once.
func (a *answerer) request(ctx context.Context, to Target, u event.Update) (client.Position, error) {
	type object = map[string]any
	ops := []object{{"op": "append", "key": u.Key, "text": u.Text, "offset": u.Offset}}
	if u.Ends {
		ops = append(ops, object{"op": "end", "key": u.Key})
	}
	for _, key := range u.Deletes {
		ops = append(ops, object{"op": "delete", "key": key})
	}
	var response struct {
		Position struct {
			Incarnation string
			Seq         uint64
		}
		Error string
		Code  uint32
	}
	err := requestJSON(ctx, a.nc, "hw.app."+to.Tenant+".update", object{"channel": to.Channel, "ops": ops}, &response)
	if err == nil && response.Code != 0 {
		err = &client.Error{Code: response.Code, Message: response.Error}
	}
	return client.Position{Incarnation: response.Position.Incarnation, Seq: response.Position.Seq}, err
}

func (a *answerer) close() {
	a.stop()
	a.running.Wait()
	a.nc.Close()
}

// requestJSON sends a NATS request and decodes the response. It waits for up to ackWithin.
func requestJSON(ctx context.Context, nc *nats.Conn, subject string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ackWithin)
	defer cancel()
	reply, err := nc.RequestWithContext(ctx, subject, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(reply.Data, response)
}
