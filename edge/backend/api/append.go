package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
	"hawser/proto/support/status"
)

const (
	// appendInterval is the minimum time between two appends that are not full. Each append costs
	// every subscriber about 90 bytes in addition to its text, whereas a token has about 4 bytes.
	appendInterval = 125 * time.Millisecond
	// An append contains at most appendBytes of text, and at most maxAppendsInFlight appends wait
	// for the store. The body is not read while that much text is unconfirmed.
	appendBytes, maxAppendsInFlight = 16 << 10, 4
	// maxSilence is how long the body of an append request may be silent.
	maxSilence = 10 * time.Minute
	// An append that fails temporarily is repeated every retryDelay, for at most callTimeout.
	retryDelay = 250 * time.Millisecond
	// drainPoll is how often an appender checks whether the node has started to evacuate.
	drainPoll = 250 * time.Millisecond
	// drainFlush is how long an appender waits for the store before it responds to a drain.
	drainFlush = time.Second
)

// Reasons why an appender stops reading the body.
var (
	errBodyComplete = errors.New("api: the body is complete")
	errBodyBroken   = newError(400, "the request body broke off; the key stays open until its lease expires, so the request can be repeated")
	errBodySilent   = newError(408, fmt.Sprintf("the request body was silent for %v", maxSilence))
	errBodyNotText  = newError(400, "the request body is not valid UTF-8")
	errDraining     = newError(503, `this node is draining; repeat the request on another node, either from the start or with "offset" set to the stored length`)
)

// chunk is a piece of a request body. A non-nil err is the last element.
type chunk struct {
	data []byte
	err  error
}

// readChunks sends the body to the channel, and closes the channel after the first error.
func readChunks(body io.Reader, chunks chan<- chunk) {
	defer close(chunks)
	buf := make([]byte, readBytes)
	for {
		n, err := body.Read(buf)
		chunks <- chunk{bytes.Clone(buf[:n]), err}
		if err != nil {
			return
		}
	}
}

// appender copies the body of one append request to a key. Every append states its offset, so
// the appender can repeat all unconfirmed text after a temporary failure. Only the goroutine of
// the request uses it.
type appender struct {
	server *Server
	caller *caller
	appendRequest
	chunks <-chan chunk

	confirmed uint64             // offset up to which the store has confirmed the text
	position  *clientv1.Position // from the last confirmation; nil before the first one
	fence     uint64             // seq of the first confirmation, which ties later operations to the same key
	buffer    []byte             // the text after the confirmed offset
	complete  int                // length of the buffer without a trailing partial character
	sent      int                // length of the part of the buffer that is in flight
	inFlight  []pendingAppend    // oldest first
	watch     chan error         // receives the result of States.WaitEnded; nil unless that call is in progress
	probe     bool               // an append is due even if there is no text
	ended     bool               // the key has ended, so the request can only repeat stored text
	finished  bool               // the "end" operation has been confirmed
	refused   bool               // the caller has lost its access

	bodyErr               error // why the body is no longer read; nil while it is
	bodyEnded             time.Time
	lastRead, lastSent    time.Time
	failingSince, retryAt time.Time // zero unless the store is failing
	wasEvacuating         bool
}

// pendingAppend is an update that is waiting for the store.
type pendingAppend struct {
	bytes int  // length of its text
	end   bool // it is the "end" operation
	done  chan result[*clientv1.Position]
}

func newAppender(s *Server, c *caller, q appendRequest, chunks <-chan chunk) *appender {
	// The first append creates the key immediately, so that clients can cancel it before it has any text.
	return &appender{server: s, caller: c, appendRequest: q, chunks: chunks, confirmed: q.offset, probe: true, lastRead: time.Now(), wasEvacuating: s.isEvacuating()}
}

// run returns when the whole body is stored or the request has failed. It stores nothing more once
// the API key has been revoked or the tenant has been suspended.
func (a *appender) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		if cancel(); a.watch != nil {
			<-a.watch
		}
	}()
	timer := time.NewTimer(drainPoll)
	defer timer.Stop()
	closing := a.server.serving.Done()
	for {
		if _, err := a.server.authorize(a.caller, ScopePublish, a.tenant); err != nil {
			a.refused = true
			return err
		}
		now := time.Now()
		a.checkBody(now)
		if done, err := a.outcome(now); done {
			return err
		}
		timer.Reset(min(a.sendDue(now), drainPoll))
		var chunks <-chan chunk
		if a.bodyErr == nil && len(a.buffer) < maxAppendsInFlight*appendBytes {
			chunks = a.chunks
		}
		var confirmation <-chan result[*clientv1.Position]
		if len(a.inFlight) > 0 {
			confirmation = a.inFlight[0].done
		}
		select {
		case c := <-chunks:
			a.addChunk(c)
		case r := <-confirmation:
			if err := a.confirm(ctx, r.value, r.err); err != nil {
				return err
			}
		case err := <-a.watch:
			if a.watch = nil; isEnded(err) && a.bodyErr == nil {
				a.ended, a.probe = true, true // the append fails unless the key is done
			}
		case <-closing:
			closing = nil
			a.stopReading(errDraining)
		case <-timer.C:
		case <-ctx.Done():
			return errDraining
		}
	}
}

// checkBody stops reading if the body has been silent for too long, or if the node has started to
// evacuate. A request that arrives during an evacuation is served, because its caller may have no
// other node.
func (a *appender) checkBody(now time.Time) {
	switch {
	case !a.wasEvacuating && a.server.isEvacuating():
		a.stopReading(errDraining)
	case now.Sub(a.lastRead) > maxSilence:
		a.stopReading(errBodySilent)
	}
}

func (a *appender) stopReading(why error) {
	if a.bodyErr == nil {
		a.bodyErr, a.bodyEnded = why, time.Now()
	}
}

// outcome reports whether the request is over. The text that has been read is stored first,
// however the body has ended.
func (a *appender) outcome(now time.Time) (done bool, err error) {
	idle := a.complete == 0 && len(a.inFlight) == 0 && !a.probe
	switch a.bodyErr {
	case nil:
		return false, nil
	case errBodyComplete:
		return a.finished || idle && !a.end, nil
	case errDraining:
		return idle || now.Sub(a.bodyEnded) > drainFlush, errDraining
	}
	return idle, a.bodyErr
}

// addChunk appends a piece of the body to the buffer.
func (a *appender) addChunk(c chunk) {
	a.buffer, a.lastRead = append(a.buffer, c.data...), time.Now()
	for rest := a.buffer[a.complete:]; utf8.FullRune(rest); rest = a.buffer[a.complete:] {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size == 1 {
			a.stopReading(errBodyNotText)
			return
		}
		a.complete += size
	}
	switch {
	case c.err == nil:
	case c.err != io.EOF:
		a.stopReading(errBodyBroken)
	case a.complete < len(a.buffer) && !a.end: // the next request may complete the character
		a.stopReading(errBodyNotText)
	case a.complete < len(a.buffer): // a model that reaches its token limit can stop inside a character
		a.buffer = utf8.AppendRune(a.buffer[:a.complete], utf8.RuneError)
		a.complete = len(a.buffer)
		a.stopReading(errBodyComplete)
	default:
		a.stopReading(errBodyComplete)
	}
}

// sendDue starts the updates that are due, and returns the time until the next one is due.
func (a *appender) sendDue(now time.Time) time.Duration {
	if wait := a.retryAt.Sub(now); wait > 0 {
		return wait
	}
	interval := min(appendInterval, a.renewInterval)
	// The first append is sent alone, because the later ones need its position as their fence.
	for len(a.inFlight) == 0 || len(a.inFlight) < maxAppendsInFlight && a.position != nil {
		unsent, sinceSent := a.complete-a.sent, now.Sub(a.lastSent)
		switch {
		case a.probe || unsent >= appendBytes || unsent > 0 && (a.bodyErr != nil || sinceSent >= interval || a.confirmed+uint64(a.sent) == a.offset):
			if !a.sendText(now) {
				return appendInterval
			}
		case unsent > 0:
			return interval - sinceSent
		case len(a.inFlight) > 0:
			return drainPoll
		case a.bodyErr == errBodyComplete && a.end: // only after all text is confirmed, because an earlier append may still fail
			a.send(pendingAppend{end: true}, &clientv1.Update{Channel: a.channel, Ops: []*clientv1.Operation{{Op: statemap.OpEnd, Key: a.key, Offset: new(a.confirmed)}}})
		case a.bodyErr != nil || a.ended:
			return drainPoll
		case sinceSent >= a.renewInterval:
			if !a.sendText(now) {
				return appendInterval
			}
		default:
			return a.renewInterval - sinceSent
		}
	}
	return drainPoll
}

// sendText sends the next part of the buffer, which may be empty. It returns false if the tenant
// has reached its rate limit. The text then stays in the buffer, which slows the caller down.
func (a *appender) sendText(now time.Time) bool {
	if a.server.pending.admitMessage(a.tenant) != nil {
		a.retryAt = now.Add(appendInterval)
		return false
	}
	end := min(a.complete, a.sent+appendBytes)
	for end < a.complete && !utf8.RuneStart(a.buffer[end]) {
		end--
	}
	a.send(pendingAppend{bytes: end - a.sent}, a.update(a.confirmed+uint64(a.sent), string(a.buffer[a.sent:end])))
	a.sent, a.lastSent, a.probe = end, now, false
	return true
}

func (a *appender) send(p pendingAppend, u *clientv1.Update) {
	p.done = make(chan result[*clientv1.Position], 1)
	u.Ops[0].Fence = a.fence
	a.inFlight = append(a.inFlight, p)
	a.server.states.Update(a.tenant, u, "", "", false, func(at *clientv1.Position, err error) {
		p.done <- result[*clientv1.Position]{at, a.server.observeWrite("update", a.tenant, a.channel, at, err)}
	})
}

// confirm handles the result of the oldest update in flight. It returns an error if the request
// has failed.
func (a *appender) confirm(ctx context.Context, at *clientv1.Position, err error) error {
	p := a.inFlight[0]
	a.inFlight = a.inFlight[1:]
	if err == nil {
		a.buffer, a.complete, a.sent = a.buffer[p.bytes:], a.complete-p.bytes, a.sent-p.bytes
		a.confirmed += uint64(p.bytes)
		a.position, a.finished, a.failingSince = at, p.end, time.Time{}
		a.fence = cmp.Or(a.fence, at.GetSeq())
		a.watchKey(ctx)
		return nil
	}
	now := time.Now()
	if a.failingSince.IsZero() {
		a.failingSince = now
	}
	if code := statusOf(err).GetCode(); code != status.Unavailable && code != status.Timeout && code != status.TooManyRequests || now.Sub(a.failingSince) > callTimeout {
		return err
	}
	// The later appends may have failed only because this one did, so their results are ignored.
	a.inFlight, a.sent, a.probe, a.retryAt = nil, 0, !p.end, now.Add(retryDelay)
	return nil
}

// watchKey starts to wait for the end of the key, so that a cancellation is noticed while the
// body is silent.
func (a *appender) watchKey(ctx context.Context) {
	if a.watch == nil && a.bodyErr == nil && !a.ended {
		watch := make(chan error, 1)
		a.watch = watch
		go func() { watch <- a.server.states.WaitEnded(ctx, a.tenant, a.channel, a.key) }()
	}
}

func isEnded(err error) bool { return statusOf(err).GetCode() == statemap.CodeEnded }

// readLength returns the length of the key's text. It is 0 if the key does not exist or was not
// created by an append.
func (a *appender) readLength(ctx context.Context) (uint64, error) {
	ops, _, err := a.server.states.Read(ctx, a.tenant, a.channel, []string{a.key})
	if err != nil || len(ops) == 0 || ops[0].Status == "" {
		return 0, err
	}
	var text string
	err = json.Unmarshal(ops[0].Data, &text)
	return uint64(len(text)), err
}

func (s *Server) isEvacuating() bool {
	return s.pausing.Load() || s.evacuating != nil && s.evacuating()
}
