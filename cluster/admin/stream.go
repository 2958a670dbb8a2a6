package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/nonnull"
)

// Timing of event streams.
const (
	// keepAliveInterval is how often a stream sends an SSE comment to show that it is still
	// open. The console gives up a stream that has been silent for 8s.
	keepAliveInterval = 3 * time.Second
	// streamWriteTimeout limits the duration of each write. A caller that does not read any
	// data for this long is disconnected.
	streamWriteTimeout = 10 * time.Second
)

// stream is the state of one server-sent event stream. Only the handler's goroutine uses
// it.
type stream struct {
	events  *events
	w       io.Writer
	control *http.ResponseController
	next    uint64 // number of the event to send next
}

// resume positions the stream after the given Last-Event-ID. If the ID is empty or unknown,
// the stream starts with a reset event, followed by up to the given number of recent
// events.
func (st *stream) resume(last string, recent uint64) {
	n, known := st.events.resumePosition(last, recent)
	st.next = n
	if !known {
		st.reset()
	}
}

// reset sends a "reset" event, which tells the API client to reload the cluster state.
func (st *stream) reset() {
	_ = st.send(api.Event{ID: st.events.formatID(st.next - 1), Kind: api.EventReset, Time: st.events.now().UTC(), Data: json.RawMessage("{}")})
}

// run sends events. It stops when the caller disconnects, the caller reads too slowly, or
// either context ends.
func (st *stream) run(ctx, lifetime context.Context) {
	beat := time.NewTicker(keepAliveInterval)
	defer beat.Stop()
	for {
		added, err := st.flush()
		if err != nil {
			return // the caller disconnected or is too slow
		}
		select {
		case <-added:
		case <-beat.C:
			if st.write(": alive\n\n") != nil {
				return
			}
		case <-ctx.Done():
			return
		case <-lifetime.Done():
			return
		}
	}
}

// flush sends all pending events.
func (st *stream) flush() (added <-chan struct{}, err error) {
	for {
		list, next, lost, added := st.events.listSince(st.next)
		if lost {
			st.next = next - uint64(len(list))
			st.reset()
		}
		if len(list) == 0 {
			return added, st.write("")
		}
		for _, event := range list {
			if err := st.send(event); err != nil {
				return nil, err
			}
		}
		st.next = next
	}
}

func (st *stream) send(event api.Event) error {
	body, err := json.Marshal(event)
	if err != nil {
		return err
	}
	return st.write(fmt.Sprintf("id: %s\nevent: %s\ndata: %s\n\n", event.ID, event.Kind, body))
}

// write sends the given text and flushes the response. If the text is empty, write only
// flushes.
func (st *stream) write(text string) error {
	_ = st.control.SetWriteDeadline(time.Now().Add(streamWriteTimeout)) // test recorders do not support deadlines
	if _, err := io.WriteString(st.w, text); err != nil {
		return err
	}
	return st.control.Flush()
}

// maxLive is the maximum number of events that can be queued for a client that is tracing
// activity or watching a channel. Further events are dropped, and an "omitted" event
// reports their count.
const maxLive = 512

// omitted is the placeholder that a client receives when it reads too slowly and events are
// dropped. Its fields are compatible with api.TraceEvent and api.Message.
type omitted struct {
	What    string `json:"what"`
	Omitted uint64 `json:"omitted"`
	Detail  string `json:"detail"`
}

// enterStream reserves one of the Config.MaxStreams slots. The caller must call leave to
// release it.
func (s *Server) enterStream() (leave func(), err error) {
	if s.streams.Add(1) > int64(s.cfg.MaxStreams) {
		s.streams.Add(-1)
		return nil, api.Errorf(api.ReasonTooManyStreams, "this node has reached its limit of %d event streams; close a stream or use another node", s.cfg.MaxStreams)
	}
	return func() { s.streams.Add(-1) }, nil
}

// beginStream writes the response headers of an event stream.
func (c *call) beginStream() {
	c.w.Header().Set("Content-Type", "text/event-stream")
	c.w.Header().Set("Cache-Control", "no-store, no-transform") // a compressing proxy would buffer the events
	c.w.Header().Set("X-Accel-Buffering", "no")                 // disables buffering in nginx
	c.wrote = true
	c.w.WriteHeader(http.StatusOK)
}

// serveLive streams the events that the "run" callback produces. It returns when the caller
// disconnects, the caller reads too slowly, or the server is closed. If the callback fails
// before the stream has started, its error becomes the response.
func serveLive[E any](c *call, run func(ctx context.Context, show func(E)) error) error {
	leave, err := c.s.enterStream()
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := context.WithCancel(c.r.Context())
	waiting, ended := make(chan E, maxLive), make(chan error, 1)
	var lost atomic.Uint64
	go func() { // the deferred function below waits for this goroutine
		ended <- run(ctx, func(e E) {
			select {
			case waiting <- e:
			default:
				lost.Add(1)
			}
		})
	}()
	joined := false
	defer func() {
		if cancel(); !joined {
			<-ended
		}
	}()
	st := stream{w: c.w, control: http.NewResponseController(c.w)}
	begin := time.NewTimer(liveStartDelay)
	defer begin.Stop()
	beat := time.NewTicker(keepAliveInterval)
	defer beat.Stop()
	for {
		text := ": alive\n\n"
		select {
		case err := <-ended:
			joined = true
			if c.wrote {
				return nil
			}
			return err
		case e := <-waiting:
			body, err := json.Marshal(nonnull.Lists(e))
			if err != nil {
				return err
			}
			text = fmt.Sprintf("data: %s\n\n", body)
			if n := lost.Swap(0); n > 0 {
				body, _ = json.Marshal(omitted{"omitted", n, fmt.Sprintf("%d events were dropped because the stream was read too slowly", n)}) // never fails
				text += fmt.Sprintf("data: %s\n\n", body)
			}
		case <-begin.C:
		case <-beat.C:
		case <-ctx.Done():
			return nil
		case <-c.s.lifetime.Done():
			return nil
		}
		if !c.wrote {
			c.beginStream()
		}
		if st.write(text) != nil {
			return nil
		}
	}
}

// liveStartDelay is how long serveLive waits for a first event before it sends the response
// headers. The delay allows an early error to be sent with its HTTP status.
const liveStartDelay = 200 * time.Millisecond
