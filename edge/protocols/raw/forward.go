package raw

import (
	"cmp"
	"math/rand/v2"
	"strconv"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/backend/hooks"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/cause"
	"hawser/proto/support/backoff"
	"hawser/proto/support/status"
	"hawser/proto/support/ticks"
)

const (
	// maxInvalid is the number of invalid responses to one message that close the connection. A
	// backend or its proxy may send a few during a restart.
	maxInvalid = 8
	// maxOutage is how long the calls or the subscriptions for one message may fail before the connection is closed.
	maxOutage = 10 * time.Minute
	// maxStall is how long a message may wait for a client that reads nothing of its backlog.
	maxStall = 30 * time.Second
	// backlogInterval is the time between two checks of a client's backlog.
	backlogInterval = 20 * time.Millisecond
)

// retryBackoff is the delay before a repeated call.
var retryBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

var errOtherUser = status.Permanent(status.Forbidden, "the connection already has a different user")

// run sends the messages to the backend one at a time, until the queue is empty.
func (q *queue) run() {
	defer q.finish()
	for more := true; more; {
		q.awaitReader()
		answer := q.deliver()
		if answer == nil || !q.change(answer.Unsubscribe, false) || !q.change(answer.Subscribe, true) {
			return
		}
		more = inActor(q, func() bool { return q.commit(answer) })
	}
}

func (q *queue) finish() {
	q.cancel()
	defer q.conn.Post(func() {}) // makes the actor notice that the messages have been discarded
	q.link.mu.Lock()
	defer q.link.mu.Unlock()
	if q.linger != nil {
		q.linger.Stop()
		q.service.ended.Add(-1)
	}
	if q.linger != nil || q.service.ctx.Err() == nil { // otherwise a handover may carry the messages
		q.discard()
	}
}

// await returns the result of an asynchronous operation, or the zero value if the queue is canceled.
func await[T any](q *queue, start func(done func(T))) (result T) {
	if q.ctx.Err() != nil {
		return result
	}
	results := make(chan T, 1)
	start(func(r T) { results <- r })
	select {
	case result = <-results:
	case <-q.ctx.Done():
	}
	return result
}

// inActor runs f in the connection's actor, and returns like await.
func inActor[T any](q *queue, f func() T) T {
	return await(q, func(done func(T)) { q.conn.Post(func() { done(f()) }) })
}

// backOff sleeps after the given number of earlier failures. Jitter spreads the calls that reach a restarted backend.
func (q *queue) backOff(failures int) bool {
	delay := retryBackoff.Delay(failures)
	return ticks.Sleep(q.ctx, delay-rand.N(delay/4))
}

// awaitReader waits until the client has room for another response, which bounds the memory for
// replies. It closes a client that has stopped reading, because no pong timeout applies to a full queue.
func (q *queue) awaitReader() {
	backlog, lastRead := q.conn.Backlog(), time.Now()
	for backlog > 0 {
		if !ticks.Sleep(q.ctx, backlogInterval) {
			return
		}
		previous := backlog
		backlog = q.conn.Backlog()
		switch {
		case backlog < previous:
			lastRead = time.Now()
		case time.Since(lastRead) >= maxStall:
			q.conn.Post(func() { q.conn.Close(cause.SlowConsumer) })
			return
		}
	}
}

// deliver returns the backend's response to the first message, or nil if the queue must stop.
func (q *queue) deliver() *appv1.MessageAnswer {
	type result struct {
		answer *appv1.MessageAnswer
		err    error
	}
	began, invalid, mayBeOutdated := time.Now(), 0, true
	for failures := 0; ; failures++ {
		request := q.admit(failures > 0)
		if request == nil {
			return nil
		}
		r := await(q, func(done func(result)) {
			q.service.backend.Message(request, func(a *appv1.MessageAnswer, err error) { done(result{a, err}) })
		})
		if r.err == nil && r.answer.GetUser() != "" {
			r.err = inActor(q, func() error { return q.applyLogin(r.answer, mayBeOutdated) })
			mayBeOutdated = false // a backend that disconnects the user's older sessions outdates every response
		}
		if q.ctx.Err() != nil {
			return nil
		}
		if r.err == nil {
			return r.answer
		}
		if r.err == hooks.ErrInvalidResponse {
			invalid++
		}
		mayRetry := inActor(q, func() bool { return q.handleFailure(r.err, invalid, time.Since(began)) })
		if !mayRetry {
			return nil
		}
		if !q.backOff(failures) {
			return nil
		}
	}
}

// admit waits until the first message may be sent. It returns the request, or nil if the queue must stop.
func (q *queue) admit(isRepeat bool) *appv1.MessageHook {
	type verdict struct {
		request *appv1.MessageHook
		wait    time.Duration
	}
	q.link.mu.Lock()
	m := q.messages[0]
	q.link.mu.Unlock()
	for {
		v := inActor(q, func() verdict {
			if wait, ok := q.conn.Admit(len(m.payload), isRepeat); !ok || wait > 0 {
				return verdict{wait: wait}
			}
			return verdict{request: q.beginCall(m)}
		})
		if v.wait == 0 {
			return v.request
		}
		if !ticks.Sleep(q.ctx, v.wait) {
			return nil
		}
	}
}

// change subscribes or unsubscribes, and reports whether the queue may continue.
func (q *queue) change(channels []string, subscribe bool) bool {
	began := time.Now()
	for _, channel := range channels {
		for failures := 0; !q.conn.Change(q.ctx, channel, subscribe); failures++ {
			if time.Since(began) >= maxOutage {
				return inActor(q, func() bool {
					q.close(cause.Overload, ports.Farewell{
						Code:   uint16(cause.Overload),
						Reason: "a channel is unavailable",
					})
					return false
				})
			}
			if !q.backOff(failures) {
				return false
			}
		}
	}
	return true
}

// The following methods run in the connection's actor.

func (q *queue) beginCall(m message) *appv1.MessageHook {
	l := lock(q.conn)
	defer l.mu.Unlock()
	q.isCalling = true
	if q.linger == nil {
		q.sender = q.conn.Sender()
	}
	request := &appv1.MessageHook{
		Id:          q.sender.Session + ":" + strconv.FormatUint(l.handled+1, 10),
		Tenant:      q.conn.Tenant(),
		User:        cmp.Or(q.sender.User, q.user),
		Session:     q.sender.Session,
		Path:        q.sender.Path,
		Subprotocol: l.subprotocol.Value(),
		Context:     l.context,
		AppClaims:   q.sender.Claims,
		Payload:     &appv1.MessageHook_Text{Text: m.payload},
	}
	if q.isSigningIn {
		request.User = ""
	}
	if !m.isText {
		request.Payload = &appv1.MessageHook_Binary{Binary: []byte(m.payload)}
	}
	return request
}

// applyLogin applies the user and the expiry time in the response to the first message.
func (q *queue) applyLogin(a *appv1.MessageAnswer, mayBeOutdated bool) error {
	if err := q.signIn(a.User, mayBeOutdated); err != nil {
		return err
	}
	if a.ExpiresMs > 0 {
		q.conn.ExpireAfter(hooks.LifetimeOf(a.ExpiresMs))
	}
	return nil
}

// signIn gives the connection its user, unless it already has that user.
func (q *queue) signIn(user string, mayBeOutdated bool) error {
	q.link.mu.Lock()
	current, epoch := cmp.Or(q.sender.User, q.user), q.sender.Epoch
	q.link.mu.Unlock()
	switch {
	case current == user:
		return nil
	case current != "":
		return errOtherUser
	case !mayBeOutdated:
		epoch = 0
	}
	if err := q.conn.SignIn(user, epoch); err != nil {
		return err
	}
	q.link.mu.Lock()
	defer q.link.mu.Unlock()
	q.user, q.isSigningIn = user, true
	return nil
}

// handleFailure reports whether to repeat a failed call. If not, it closes the connection.
func (q *queue) handleFailure(err error, invalid int, elapsed time.Duration) (repeat bool) {
	q.conn.Report(err)
	switch failed := session.ErrorMessageFor(0, err).GetError(); {
	case !failed.Temporary:
		q.close(cause.Kicked, ports.Farewell{Code: policyViolation, Reason: failed.Message})
	case invalid >= maxInvalid:
		q.close(cause.Kicked, ports.Farewell{
			Code:   uint16(cause.Internal),
			Reason: "the application sent an invalid response",
		})
	case elapsed >= maxOutage:
		q.close(cause.Overload, ports.Farewell{Code: uint16(cause.Overload), Reason: "the application is unavailable"})
	default:
		q.service.retries.Add(1)
		repeat = true
	}
	q.link.mu.Lock()
	defer q.link.mu.Unlock()
	q.isCalling, q.isFailing = false, true
	return repeat
}

// commit applies the response to the first message, and reports whether to send another one.
func (q *queue) commit(a *appv1.MessageAnswer) (more bool) {
	if len(a.Replies) > 0 {
		q.conn.Reply(hooks.RawMessagesOf(a.Replies))
	}
	if a.Close != nil {
		q.close(cause.Kicked, hooks.FarewellOf(a.Close))
	}
	l := lock(q.conn)
	defer l.mu.Unlock()
	if q.isStopped { // the queue was canceled while this step was waiting for the actor
		return false
	}
	l.handled++
	if a.Context != nil {
		l.context = *a.Context
	}
	q.service.handled.Add(1)
	q.pop()
	return len(q.messages) > 0 && a.Close == nil
}

func (q *queue) close(code cause.Code, f ports.Farewell) {
	q.link.mu.Lock()
	q.farewell = &f
	q.link.mu.Unlock()
	q.conn.Close(code)
}
