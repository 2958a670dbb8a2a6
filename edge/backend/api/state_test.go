package api

import (
	"context"
	"strings"
	"sync"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
)

// fakeStates keeps a single state channel in memory.
type fakeStates struct {
	mu      sync.Mutex
	state   *statemap.Map
	seq     uint64
	changed chan struct{} // closed and replaced after each update
	updates int
	// intercept, if not nil, is called instead of storing an update.
	intercept func(store func() error, done func(error))
}

func newFakeStates() *fakeStates {
	return &fakeStates{state: statemap.New(nil), changed: make(chan struct{})}
}

func (f *fakeStates) position() *clientv1.Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &clientv1.Position{Incarnation: "e", Seq: f.state.Version()}
}

func (f *fakeStates) store(u *clientv1.Update) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	plan := f.state.Plan(statemap.Options{NowMs: 1, LeaseMs: 1, MaxBytes: statemap.MaxBytes})
	err := statemap.Validate(u)
	if err == nil {
		err = plan.Add(u, statemap.Writer{})
	}
	if err == nil {
		f.seq++
		f.state.Apply(f.seq, plan.Changes())
		close(f.changed)
		f.changed = make(chan struct{})
	}
	return err
}

func (f *fakeStates) Update(_ string, u *clientv1.Update, _, _ string, _ bool, done func(*clientv1.Position, error)) {
	f.mu.Lock()
	f.updates++
	intercept := f.intercept
	f.mu.Unlock()
	store, finish := func() error { return f.store(u) }, func(err error) { done(f.position(), err) }
	if intercept != nil {
		intercept(store, finish)
		return
	}
	finish(store())
}

func (f *fakeStates) setIntercept(intercept func(store func() error, done func(error))) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.intercept = intercept
}

func (f *fakeStates) updateCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.updates
}

func (f *fakeStates) Read(_ context.Context, _, _ string, keys []string) ([]*clientv1.Operation, *clientv1.Position, error) {
	position := f.position()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Read(keys), position, nil
}

func (f *fakeStates) WaitEnded(ctx context.Context, _, _, key string) error {
	for {
		f.mu.Lock()
		err, changed := f.state.CheckStreaming(key), f.changed
		f.mu.Unlock()
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestUpdateAndState(t *testing.T) {
	url, key, reader := serve(t, Config{}, &cluster{})
	for _, call := range []struct {
		method, key, body string
		status            int
		want              string
	}{
		{"state", reader, `{"channel":"board"}`, 200, `{"entries":[],"position":{"incarnation":"e","seq":0}}`},
		{"update", key, `{"tenant":"demo","channel":"board","ops":[{"op":"set","key":"b","data":null},{"op":"append","key":"a","text":"hi","offset":0}]}`,
			200, `{"position":{"incarnation":"e","seq":1}}`},
		{"batch", key, `{"commands":[{"update":{"tenant":"demo","channel":"board","ops":[{"op":"end","key":"a"}]}},{"update":{"tenant":"demo","channel":"board","ops":[{"op":"patch","key":"c","data":{}}]}}]}`,
			200, `{"answers":[{"update":{"position":{"incarnation":"e","seq":2}}},{"error":{"code":409,`},
		{"state", reader, `{"channel":"board"}`, 200, `{"entries":[{"key":"a","data":"hi","status":"done","version":2,"failed":false},{"key":"b","data":null,"version":1,"failed":false}],`},
		{"state", reader, `{"channel":"board","keys":["b","missing"]}`, 200, `{"entries":[{"key":"b","data":null,"version":1,"failed":false}],`},
		{"update", key, `{"tenant":"demo","channel":"board","ops":[{"op":"append","key":"a","text":"!"}]}`, 410, `"failed_precondition"`},
		{"update", key, `{"tenant":"demo","channel":"board","ops":[{"op":"put","key":"a"}]}`, 400, "ops[0]"},
		{"update", reader, `{"channel":"board","ops":[{"op":"delete","key":"a"}]}`, 403, "scope"},
		{"update", key, `{"tenant":"demo","channel":"news","ops":[{"op":"delete","key":"a"}]}`, 400, "not a state channel"},
		{"state", reader, `{"channel":"news"}`, 400, "not a state channel"},
		{"state", reader, `{"channel":"none"}`, 404, "unknown channel"},
		{"publish", key, `{"tenant":"demo","channel":"board","data":1}`, 400, "is a state channel"},
		{"history", reader, `{"channel":"board"}`, 400, "is a state channel"},
	} {
		if status, got := post(t, url+"/v1/"+call.method, call.key, call.body); status != call.status || !strings.Contains(got, call.want) {
			t.Errorf("%s %s\ngot  %d %s\nwant %d %s", call.method, call.body, status, got, call.status, call.want)
		}
	}
}
