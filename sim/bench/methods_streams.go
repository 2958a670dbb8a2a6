package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/auth"
)

// The clients of the methods benchmark are event streams, because both products serve those to plain HTTP requests.

const (
	// fixtureStreams is the number of streams that stay open: 1000 users with one each, and the users has1 and has100.
	fixtureStreams = 1000 + 1 + 100
	fixtureTTL     = 24 * time.Hour
	// The first feedStreams streams subscribe to feedChannel.
	feedChannel, feedStreams = "feed", 100
	// deliveryMark is a member of the publications whose deliveries are counted. It sorts before the other members.
	deliveryMark = "announcement"
)

// A streamPlan describes one client.
type streamPlan struct {
	user     string
	channels []string
}

// leaverPlan describes the clients that are opened only to be closed by a call.
var leaverPlan = streamPlan{"leaver", []string{"lobby"}}

// eventStreams holds the open streams of one product. The zero value has none.
type eventStreams struct {
	transport http.Transport
	reading   sync.WaitGroup
	effects   chan struct{} // has an element for each marked delivery and each closed stream; the excess is dropped
}

// openFixture opens the streams that the table expects. The channels room:10 and room:1000 have that many members,
// each of which also has a channel below own10 or own1000.
func (s *methodServers) openFixture(ctx context.Context) error {
	s.streams.effects = make(chan struct{}, fixtureStreams)
	return s.openStreams(ctx, fixtureStreams, func(i int) streamPlan {
		number := strconv.Itoa(i)
		switch {
		case i == 1000:
			return streamPlan{"has1", []string{"lobby"}}
		case i > 1000:
			return streamPlan{"has100", []string{"lobby"}}
		}
		plan := streamPlan{"member" + number, []string{"room:1000", "own1000." + number}}
		if i < 10 {
			plan.channels = append(plan.channels, "room:10", "own10."+number)
		}
		if i < feedStreams {
			plan.channels = append(plan.channels, feedChannel)
		}
		return plan
	})
}

// openStreams opens n streams on the nodes in turn, and waits until they are subscribed.
func (s *methodServers) openStreams(ctx context.Context, n int, planOf func(i int) streamPlan) error {
	const concurrency = 16
	nodes, errs := s.cluster.Nodes(), make([]error, concurrency)
	var opening sync.WaitGroup
	for worker := range min(n, concurrency) {
		opening.Go(func() {
			for i := worker; i < n && errs[worker] == nil; i += concurrency {
				// The first stream is not on the node that receives the calls.
				errs[worker] = s.openStream(ctx, nodes[(i+1)%len(nodes)].Edge, planOf(i))
			}
		})
	}
	opening.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("open an event stream: %w", err)
	}
	return nil
}

// openStream opens a stream that lasts until the server closes it. The context limits only the opening.
func (s *methodServers) openStream(ctx context.Context, address string, plan streamPlan) error {
	request, err := s.newStreamRequest(address, plan)
	if err != nil {
		return err
	}
	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	response, err := s.streams.transport.RoundTrip(request.WithContext(lifetime))
	if err != nil {
		return err
	}
	lines := bufio.NewReaderSize(response.Body, 32<<10)
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(lines, 500)) // the status is enough of an explanation
		err = fmt.Errorf("%s %s", response.Status, text)
	}
	for line := []byte(nil); err == nil && !bytes.HasPrefix(line, []byte("data:")); {
		line, err = lines.ReadSlice('\n')
	}
	if err != nil {
		return errors.Join(err, response.Body.Close())
	}
	s.streams.reading.Go(func() {
		defer cancel()
		defer response.Body.Close()
		s.streams.read(lines)
	})
	return nil
}

func (s *methodServers) newStreamRequest(address string, plan streamPlan) (*http.Request, error) {
	header := http.Header{"Accept": {"text/event-stream"}}
	target := &url.URL{Scheme: "http", Host: address}
	request := &http.Request{Method: http.MethodGet, URL: target, Header: header}
	if !s.isCentrifugo {
		options := auth.MintOptions{Tenant: scaleTenant, User: plan.user, Secret: s.secret, TTL: fixtureTTL}
		token, err := auth.Mint(options)
		header.Set("Authorization", "Bearer "+token)
		target.Path, target.RawQuery = "/ws/"+scaleTenant, url.Values{"channel": plan.channels}.Encode()
		return request, err
	}
	claims := jwt.MapClaims{"sub": plan.user, "channels": plan.channels, "exp": time.Now().Add(fixtureTTL).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(s.secret))
	connect, _ := json.Marshal(members{"token": token}) // marshaling a string cannot fail
	target.Path, target.RawQuery = "/connection/uni_sse", url.Values{"cf_connect": {string(connect)}}.Encode()
	return request, err
}

// read reports the marked deliveries of one stream, and its end.
func (e *eventStreams) read(lines *bufio.Reader) {
	for isOpen := true; isOpen; {
		line, err := lines.ReadSlice('\n')
		isOpen = err == nil || errors.Is(err, bufio.ErrBufferFull)
		if !isOpen || bytes.Contains(line[:min(len(line), 200)], []byte(deliveryMark)) {
			select {
			case e.effects <- struct{}{}:
			default:
			}
		}
	}
}

// awaitEffects waits until n streams have received a marked publication or have been closed.
func (s *methodServers) awaitEffects(ctx context.Context, n int) error {
	for i := range n {
		select {
		case <-s.streams.effects:
		case <-ctx.Done():
			return fmt.Errorf("the call has reached only %d of %d event streams: %w", i, n, ctx.Err())
		}
	}
	return nil
}

// close waits for the streams to end. The servers must have stopped.
func (e *eventStreams) close() {
	e.reading.Wait()
	e.transport.CloseIdleConnections()
}
