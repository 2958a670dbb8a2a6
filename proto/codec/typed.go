package codec

import (
	"bytes"
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	clientv1 "hawser/proto/client/v1"
)

// TypeOther is the type byte of the messages that hawser itself generates on the
// hawser.typed.v1 subprotocol. A response from a gRPC service instead uses the same type
// byte as the request.
const TypeOther byte = 0x7f

// TypedMethod returns the RPC method name for a typed frame with the given type byte.
func TypedMethod(kind byte) string { return fmt.Sprintf("frame.0x%02x", kind) }

// decodeTyped decodes a frame that holds a type byte and a google.protobuf.Any. The result
// is a streaming RPC that uses the type byte as its id and has an unlimited flow control
// window. A frame of type 0x01, which must be the connection's first frame, also produces a
// connect command.
func decodeTyped(frame []byte) ([]*clientv1.ClientMessage, error) {
	if len(frame) < 2 || frame[0] == TypeUnknown || frame[0] >= TypeOther {
		return nil, malformedError("expected a type byte from 0x01 to 0x7e followed by a google.protobuf.Any")
	}
	rpc := &clientv1.ClientMessage{Id: uint32(frame[0]), Body: &clientv1.ClientMessage_Rpc{
		Rpc: &clientv1.Rpc{Method: TypedMethod(frame[0]), Data: bytes.Clone(frame[1:]), Stream: math.MaxUint32}}}
	if frame[0] != TypeConnect {
		return []*clientv1.ClientMessage{rpc}, nil
	}
	return []*clientv1.ClientMessage{{Body: &clientv1.ClientMessage_Connect{Connect: new(clientv1.Connect)}}, rpc}, nil
}

// appendTyped encodes m as a hawser.typed.v1 frame. A service's response is written
// unchanged after the request's type byte. Any other message is wrapped in a
// google.protobuf.Any.
func appendTyped(dst []byte, m *clientv1.ServerMessage) []byte {
	if rpc := m.GetRpc(); rpc != nil {
		return append(append(dst, byte(m.Id)), rpc.Data...)
	}
	value, err := proto.Marshal(m)
	if err != nil {
		if value, err = proto.Marshal(withValidText(m)); err != nil {
			panic("codec: cannot marshal a message with valid UTF-8: " + err.Error()) // unreachable, since the schema has no required fields
		}
	}
	holder := &anypb.Any{TypeUrl: "type.googleapis.com/" + string(m.ProtoReflect().Descriptor().FullName()), Value: value}
	dst, err = proto.MarshalOptions{}.MarshalAppend(append(dst, TypeOther), holder)
	if err != nil {
		panic("codec: cannot marshal an Any: " + err.Error())
	}
	return dst
}
