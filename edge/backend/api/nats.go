package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/trace"
)

// ServeNATS handles an API request that arrived over NATS for the given tenant. Such
// requests have already been authorized, by a Login or by NATS permissions. The carrier parameter
// contains the request's trace context and may be empty. The reply callback is called
// exactly once, on any goroutine.
func (s *Server) ServeNATS(tenant, method, carrier string, data []byte, reply func([]byte)) {
	began := time.Now()
	c := &caller{method: method, source: "NATS", plainJSON: true, key: &Key{Name: "nats", Tenant: tenant, Scopes: Scopes}}
	fail := func(err error) {
		s.recorder.AppCallCompleted(c.method, int(statusOf(err).GetCode()), time.Since(began), carrier)
		reply(encodeNATSError(err))
	}
	request, known := s.requests[method]
	if !known {
		c.method = unknownMethod
		fail(unknownMethodError(method))
		return
	}
	slot, claim, err := s.admitNATS(c, len(data))
	if err != nil {
		s.recordFailure(c, err)
		fail(err)
		return
	}
	s.natsCalls.Go(func() {
		ctx, cancel := context.WithTimeout(withCaller(trace.With(s.callCtx, carrier), c), callTimeout)
		defer cancel()
		var done proto.Message
		err := claim.awaitTurn(ctx, len(data))
		if err == nil {
			done, err = s.executeJSON(ctx, request.New().Interface(), data)
		}
		var response []byte
		if err == nil {
			response = codec.AppendMessage(nil, done)
		}
		claim.release()
		slot.release() // release the slot before replying, because the caller may send its next request as soon as it has the reply
		if err != nil {
			s.recordFailure(c, err)
			fail(err)
			return
		}
		s.recorder.AppCallCompleted(method, http.StatusOK, time.Since(began), carrier)
		reply(response)
	})
}

func unknownMethodError(method string) error {
	method = names.Clip(method)
	return newError(404, "unknown method "+method+didYouMean(method, Methods()))
}

// admitNATS takes a slot and buffer space for a request of the given size. It does not block.
func (s *Server) admitNATS(c *caller, size int) (*callSlot, *memoryClaim, error) {
	slot, err := s.slots.acquire(c.key)
	if err != nil {
		return nil, nil, err
	}
	claim := s.memory.newClaim(c)
	if err := claim.buffer(size); err != nil {
		slot.release()
		return nil, nil, err
	}
	return slot, claim, nil
}

// executeJSON decodes a JSON request into q and executes it.
func (s *Server) executeJSON(ctx context.Context, q proto.Message, data []byte) (proto.Message, error) {
	if err := plainJSON.unmarshal(data, q); err != nil {
		return nil, err
	}
	return s.startRequest(ctx, q)(ctx)
}

// encodeNATSError returns the JSON body of an error response over NATS. The format is the
// same as on the hw.presence subjects.
func encodeNATSError(err error) []byte {
	e := statusOf(err)
	text, _ := json.Marshal(struct { // cannot fail for a string and a number
		Error string `json:"error"`
		Code  uint32 `json:"code"`
	}{e.GetMessage(), e.GetCode()})
	return text
}
