package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/proto/codec"
	"hawser/proto/trace"
)

// Answer serves a request that arrived by NATS for one tenant. The permissions of NATS decide who
// may send it. carrier is the trace of the request, or "". reply is called once, on any goroutine.
func (s *Server) Answer(tenant, method, carrier string, data []byte, reply func([]byte)) {
	began := time.Now()
	c := &caller{method: method, source: "NATS", key: &Key{Name: "nats", Tenant: tenant, Scopes: Scopes}}
	fail := func(err error) {
		s.recorder.Called(c.method, int(statusOf(err).GetCode()), time.Since(began), carrier)
		reply(refusalText(err))
	}
	request, known := s.requests[method]
	if !known {
		c.method = unknownMethod
		fail(refusal(404, "no method "+method+didYouMean(method, Methods())))
		return
	}
	slot, err := s.slots.acquire(c.key)
	if err != nil {
		s.recordFailure(c, err)
		fail(err)
		return
	}
	s.asked.Go(func() {
		ctx, cancel := context.WithTimeout(withCaller(trace.With(s.life, carrier), c), callTimeout)
		defer cancel()
		done, err := s.answer(ctx, c.key, request.New().Interface(), data)
		slot.release() // before the reply, after which the caller may send its next request
		if err != nil {
			s.recordFailure(c, err)
			fail(err)
			return
		}
		s.recorder.Called(method, http.StatusOK, time.Since(began), carrier)
		reply(codec.AppendMessage(nil, done))
	})
}

// answer decodes a JSON request into q and executes it.
func (s *Server) answer(ctx context.Context, k *Key, q proto.Message, data []byte) (proto.Message, error) {
	if err := plainJSON.unmarshal(data, q); err != nil {
		return nil, err
	}
	return s.begin(ctx, k, q)(ctx)
}

// refusalText is the answer where nothing was done, as hw.presence has it.
func refusalText(err error) []byte {
	e := statusOf(err)
	text, _ := json.Marshal(struct { // texts and numbers always marshal
		Error string `json:"error"`
		Code  uint32 `json:"code"`
	}{e.GetMessage(), e.GetCode()})
	return text
}
