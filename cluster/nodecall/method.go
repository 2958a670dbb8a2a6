package nodecall

import (
	"context"
	"encoding/json"
	"errors"
	"sync"

	"google.golang.org/protobuf/proto"
)

// ErrNotServed is wrapped by the error of a call for which the node has no handler. The request
// was not executed. Over NATS, a node that is not connected has no handlers either.
var ErrNotServed = errors.New("the node does not serve this call; it runs an older release, has different settings or has stopped")

// Transport sends an encoded request to a node, and blocks until it has the response or ctx is done.
type Transport func(ctx context.Context, node, name string, request []byte) ([]byte, error)

// Codec converts a message to bytes and back.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// Bytes is the Codec of a message that is already encoded.
var Bytes = Codec[[]byte]{Encode: unchanged, Decode: unchanged}

func unchanged(data []byte) ([]byte, error) { return data, nil }

// ProtoCodec returns the Codec of a protobuf message.
func ProtoCodec[M proto.Message]() Codec[M] {
	return Codec[M]{
		Encode: func(m M) ([]byte, error) { return proto.Marshal(m) },
		Decode: func(data []byte) (m M, err error) {
			m = m.ProtoReflect().New().Interface().(M)
			return m, proto.Unmarshal(data, m)
		},
	}
}

// Method is a call with requests of type Q and responses of type A.
type Method[Q, A any] struct {
	Name     string
	Request  Codec[Q]
	Response Codec[A]
}

// Proto returns a Method whose request and response are protobuf messages.
func Proto[Q, A proto.Message](name string) Method[Q, A] {
	return Method[Q, A]{Name: name, Request: ProtoCodec[Q](), Response: ProtoCodec[A]()}
}

// JSON returns a Method whose request and response are encoded as JSON.
func JSON[Q, A any](name string) Method[Q, A] {
	return Method[Q, A]{Name: name, Request: jsonCodec[Q](), Response: jsonCodec[A]()}
}

func jsonCodec[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) { return json.Marshal(v) },
		Decode: func(data []byte) (v T, err error) {
			err = json.Unmarshal(data, &v)
			return v, err
		},
	}
}

// Call sends a request to a node and returns its response.
func (m Method[Q, A]) Call(ctx context.Context, t Transport, node string, request Q) (response A, err error) {
	data, err := m.Request.Encode(request)
	if err == nil {
		data, err = t(ctx, node, m.Name, data)
	}
	if err != nil {
		return response, err
	}
	return m.Response.Decode(data)
}

// Serve passes an encoded request to handle, and returns the encoded response.
func (m Method[Q, A]) Serve(data []byte, handle func(Q) (A, error)) ([]byte, error) {
	request, err := m.Request.Decode(data)
	if err != nil {
		return nil, err
	}
	response, err := handle(request)
	if err != nil {
		return nil, err
	}
	return m.Response.Encode(response)
}

// All runs call for each node, for at most "parallel" nodes at once. It returns the responses of the
// calls that succeeded and the errors of the others, both by node ID.
func All[A any](nodes []string, parallel int, call func(node string) (A, error)) (responses map[string]A, failures map[string]error) {
	responses, failures = map[string]A{}, map[string]error{}
	var mu sync.Mutex // guards the results
	var calls sync.WaitGroup
	slots := make(chan struct{}, parallel)
	for _, node := range nodes {
		slots <- struct{}{}
		calls.Go(func() {
			response, err := call(node)
			<-slots
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failures[node] = err
			} else {
				responses[node] = response
			}
		})
	}
	calls.Wait()
	return responses, failures
}
