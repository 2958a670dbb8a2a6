package app

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
)

const (
	// joinInterval is the shortest time between two requests. Text that is written in the meantime
	// shares a request and a message to each subscriber.
	joinInterval = 100 * time.Millisecond
	// renewInterval is how often a silent answer renews its lease, which also detects a cancellation.
	renewInterval = time.Second
	// attemptTimeout limits one request, so that an unresponsive node does not use up the lease.
	attemptTimeout = 5 * time.Second
	// retryTimeout is how long one update is retried. It exceeds the default lease of 20 s.
	retryTimeout = 30 * time.Second
)

// retryBackoff is the delay before an update is retried.
var retryBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

// ErrCancelled is returned by Stream if the key was cancelled, either by a client, by another
// backend, or by the server because the key's lease expired during an outage. It is also
// returned if the key was deleted or replaced.
var ErrCancelled = errors.New("app: the answer was cancelled")

// Answer identifies the key that Stream writes, and holds its options.
type Answer struct {
	Channel     string        // a state channel
	Key         string        // 1 to 255 bytes of UTF-8
	Cancellable bool          // allows every subscriber to cancel the answer
	TTL         time.Duration // if positive, the key is deleted this long after the answer has ended
}

// Stream calls generate and appends the text that it writes to a key of a state channel. When
// generate returns nil and all text is stored, the key gets the status "done" and Stream returns
// nil. If generate returns an error or ctx ends, the key gets the status "cancelled" and Stream
// returns that error. Unless ctx was canceled, the key is also marked as failed.
//
// If the answer is cancelled or cannot be stored, the context of generate is canceled and its
// writes fail. Stream waits for generate to return, and then returns ErrCancelled or the error
// from the API. A cancellation is detected within about a second, even if generate is silent.
//
// The text must be UTF-8, but a character may be split between writes. Invalid bytes are replaced
// with U+FFFD. Writes are buffered, and block while 64 KiB are waiting to be sent.
//
// Stream keeps the key's lease while generate is silent. It retries temporary failures for 30
// seconds without duplicating text. Repeating the whole call with the same text is harmless too,
// whereas different text fails with an *Error with code 409 or 410.
func (c *Client) Stream(
	ctx context.Context,
	a Answer,
	generate func(ctx context.Context, w io.Writer) error,
) (err error) {
	if a.TTL < 0 || !utf8.ValidString(a.Channel) || !utf8.ValidString(a.Key) {
		return errors.New("app: invalid Answer: TTL must not be negative, and Channel and Key must be UTF-8")
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s := &stream{client: c, answer: a, text: newBuffer(ctx)}
	sent := make(chan error, 1)
	go func() {
		err := s.run(ctx)
		stop(err)
		sent <- err
	}()
	failure := errors.New("app: the generate function did not return") // it panicked or called runtime.Goexit
	defer func() {
		stopped := ctx.Err() != nil // the error from generate is then only a consequence
		s.text.close(failure != nil)
		if err = <-sent; failure != nil && !stopped {
			err = failure
		}
	}()
	failure = generate(ctx, s.text)
	return nil
}

// stream sends the text of one answer. Every append states its offset, so a retry is harmless.
type stream struct {
	client *Client
	answer Answer
	text   *buffer
	offset uint64 // number of bytes that the server has confirmed
	fence  uint64 // seq of the first confirmation, which ties later operations to the same key
}

// run sends the text until it ends. If it fails, it cancels the key so that subscribers do not have
// to wait for the lease to expire.
func (s *stream) run(ctx context.Context) error {
	err := s.sendAll(ctx)
	var rejected *Error
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case !errors.As(err, &rejected) || rejected.Temporary() || rejected.Code == http.StatusConflict:
		return err // the API is unavailable, or the key belongs to another writer
	case isDone(err):
		return err
	case rejected.Code == http.StatusGone:
		return ErrCancelled
	}
	end := s.endOperation("cancelled")
	end.Failed = ctx.Err() != context.Canceled
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
	defer cancel()
	// The append applies the TTL if the key does not exist yet. If the update fails, the lease ends the key.
	_ = s.send(ctx, s.appendOperation(""), end)
	return err
}

func (s *stream) sendAll(ctx context.Context) error {
	for {
		text, status := s.text.take()
		ops := []*clientv1.Operation{s.appendOperation(text)}
		if status != "" {
			end := s.endOperation(status)
			end.Failed = status == "cancelled"
			if status == "done" { // a repeated call must not end a longer text
				end.Offset = new(s.offset + uint64(len(text)))
			}
			ops = append(ops, end)
		}
		next := time.Now().Add(joinInterval)
		if err := s.send(ctx, ops...); err != nil {
			return err
		}
		s.offset += uint64(len(text))
		if status != "" {
			return nil
		}
		if err := s.text.wait(time.Until(next), renewInterval); err != nil {
			return err
		}
	}
}

func (s *stream) appendOperation(text string) *clientv1.Operation {
	op := &clientv1.Operation{
		Op:          "append",
		Key:         s.answer.Key,
		Text:        text,
		Offset:      new(s.offset),
		Fence:       s.fence,
		Cancellable: s.answer.Cancellable,
	}
	if s.answer.TTL > 0 {
		op.TtlMs = uint64(max(s.answer.TTL.Milliseconds(), 1))
	}
	return op
}

func (s *stream) endOperation(status string) *clientv1.Operation {
	return &clientv1.Operation{Op: "end", Key: s.answer.Key, Status: status, Fence: s.fence}
}

// send stores one update, and retries it after temporary failures.
func (s *stream) send(ctx context.Context, ops ...*clientv1.Operation) error {
	request := &appv1.UpdateRequest{Tenant: s.client.tenant, Channel: s.answer.Channel, Ops: ops}
	deadline := time.Now().Add(retryTimeout)
	for pause := retryBackoff.First; ; pause = retryBackoff.Next(pause) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		var response appv1.UpdateResponse
		err := s.client.Call(attempt, "update", request, &response)
		cancel()
		s.fence = cmp.Or(s.fence, response.GetPosition().GetSeq())
		if err == nil || !isTemporary(err) || time.Now().After(deadline) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// isDone reports whether err says that the key has already ended as done. Only the message
// distinguishes that case from a cancellation.
func isDone(err error) bool {
	var rejected *Error
	return errors.As(err, &rejected) && rejected.Code == http.StatusGone &&
		strings.HasSuffix(rejected.Message, "is done")
}
