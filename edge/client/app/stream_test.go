package app

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

func (f *FakeNode) stream(ctx context.Context, generate func(context.Context, io.Writer) error) error {
	c, err := New(Config{URLs: []string{"http://n1.test", "http://n2.test/"}, Key: "key", Transport: f})
	if err != nil {
		return err
	}
	return c.Stream(ctx, Answer{Channel: "answer", Key: "text"}, generate)
}

func (f *FakeNode) want(t *testing.T, err, wantErr error, wantText, wantStatus string) {
	t.Helper()
	if text, status := f.Key(); !errors.Is(err, wantErr) || text != wantText || status != wantStatus {
		t.Errorf("got error %v, text %.40q and status %q; want %v, %.40q and %q", err, text, status, wantErr, wantText, wantStatus)
	}
}

func TestSplitCharactersAndLostResponses(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		lost := 0
		f := &FakeNode{fail: func(r *http.Request) error {
			if lost++; r.Host == "n1.test" || lost%3 == 0 {
				return io.ErrUnexpectedEOF
			}
			return nil
		}}
		err := f.stream(t.Context(), func(_ context.Context, w io.Writer) error {
			for _, b := range []byte("añ€😀\xff\xf0\x9f.\xe2\x82") {
				w.Write([]byte{b})
				<-time.After(300 * time.Millisecond)
			}
			return nil
		})
		f.want(t, err, nil, "añ€😀\uFFFD\uFFFD\uFFFD.\uFFFD\uFFFD", "done")
	})
}

func TestPacing(t *testing.T) {
	for name, c := range map[string]struct {
		writes, size int
		pause        time.Duration
		least, most  int // requests
	}{
		"tokens are joined":         {1000, 4, time.Millisecond, 10, 13},
		"silence renews the lease":  {1, 4, time.Minute, 50, 64},
		"a large write is split up": {1, 10 * maxPendingBytes, 0, 10, 12},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f := new(FakeNode)
				err := f.stream(t.Context(), func(_ context.Context, w io.Writer) error {
					for range c.writes {
						io.WriteString(w, strings.Repeat("x", c.size))
						<-time.After(c.pause)
					}
					return nil
				})
				f.want(t, err, nil, strings.Repeat("x", c.writes*c.size), "done")
				if f.requests < c.least || f.requests > c.most {
					t.Errorf("got %d requests, want %d to %d", f.requests, c.least, c.most)
				}
			})
		})
	}
}

func TestStreamFails(t *testing.T) {
	failure := errors.New("failure")
	for name, c := range map[string]struct {
		then       func(f *FakeNode, cancel context.CancelCauseFunc) error // nil makes the model wait for its context
		want       error
		wantStatus string
	}{
		"the model fails":  {func(*FakeNode, context.CancelCauseFunc) error { return failure }, failure, "cancelled"},
		"the context ends": {func(_ *FakeNode, cancel context.CancelCauseFunc) error { cancel(failure); return nil }, failure, "cancelled"},
		"a client cancels": {func(f *FakeNode, _ context.CancelCauseFunc) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.status = "cancelled"
			return nil
		}, ErrCancelled, "cancelled"},
		"the key is replaced": {func(f *FakeNode, _ context.CancelCauseFunc) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.created = 2
			return nil
		}, ErrCancelled, "streaming"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f := new(FakeNode)
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				err := f.stream(ctx, func(ctx context.Context, w io.Writer) error {
					io.WriteString(w, "Hel")
					<-time.After(500 * time.Millisecond)
					if err := c.then(f, cancel); err != nil {
						return err
					}
					<-ctx.Done()
					if _, err := io.WriteString(w, "lo"); !errors.Is(err, c.want) {
						t.Errorf("write: got error %v, want %v", err, c.want)
					}
					return ctx.Err()
				})
				f.want(t, err, c.want, "Hel", c.wantStatus)
			})
		})
	}
}

func TestOutageUnblocksWrites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f, began := &FakeNode{fail: func(*http.Request) error { return io.ErrUnexpectedEOF }}, time.Now()
		err := f.stream(t.Context(), func(_ context.Context, w io.Writer) error {
			_, err := w.Write(make([]byte, 3*maxPendingBytes))
			return err
		})
		if took := time.Since(began); !errors.Is(err, io.ErrUnexpectedEOF) || took < retryTimeout || took > retryTimeout+time.Second {
			t.Errorf("got error %v after %v, want the network error after %v", err, took, retryTimeout)
		}
	})
}

func TestPanicCancelsTheKey(t *testing.T) {
	f := new(FakeNode)
	defer func() {
		if recover() == nil {
			t.Error("the panic did not reach the caller")
		}
		f.want(t, nil, nil, "Hel", "cancelled")
	}()
	_ = f.stream(t.Context(), func(_ context.Context, w io.Writer) error {
		io.WriteString(w, "Hel")
		panic("bug")
	})
}

func TestInvalidConfig(t *testing.T) {
	for _, cfg := range []Config{{Key: "key"}, {URLs: []string{"http://n1.test"}}, {URLs: []string{"n1.test:8060"}, Key: "key"}} {
		if _, err := New(cfg); err == nil {
			t.Errorf("New accepted %+v", cfg)
		}
	}
}
