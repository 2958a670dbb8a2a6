package client

import (
	"bytes"
	"fmt"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/codec"
)

const (
	// frameDepth is an upper bound on the number of JSON levels that the protocol wraps
	// around application data. The deepest actual case is a history page inside an array,
	// with 5 levels.
	frameDepth = 8
	// tooDeep is a nesting depth that is safely below the limit of encoding/json, which is
	// 10,000 levels.
	tooDeep = 9000
)

// decodeServer decodes the messages in a frame.
//
// Application data that is just within the JSON decoder's nesting limit can exceed it once
// the protocol's own levels are added. Rejecting such a frame would close the connection,
// and on a channel with history, the server would resend the data after every reconnect.
// Deeply nested values are therefore replaced with placeholders before decoding and
// restored afterward.
func decodeServer(p codec.Protocol, frame []byte) ([]*clientv1.ServerMessage, error) {
	messages, err := codec.DecodeServer(p, frame)
	if err == nil || p != codec.JSON {
		return messages, err
	}
	deep := deepValues(frame)
	if len(deep) == 0 {
		return nil, err
	}
	mark := "deep"
	for i := 0; bytes.Contains(frame, []byte(mark)); i++ {
		mark = fmt.Sprintf("deep%d", i)
	}
	var shallow []byte
	var pairs [][2][]byte // each placeholder and its original value
	end := 0
	for i, v := range deep {
		stand := fmt.Appendf(nil, `"%s.%d"`, mark, i)
		shallow = append(append(shallow, frame[end:v.start]...), stand...)
		pairs = append(pairs, [2][]byte{stand, frame[v.start:v.end]})
		end = v.end
	}
	if messages, err = codec.DecodeServer(p, append(shallow, frame[end:]...)); err != nil {
		return nil, err
	}
	for _, data := range payloadPointers(messages) {
		for _, pair := range pairs {
			*data = bytes.Replace(*data, pair[0], pair[1], 1)
		}
	}
	return messages, nil
}

// span is a byte range within a frame.
type span struct{ start, end int }

// deepValues returns the ranges of application data in frame that are nested too deeply to
// decode.
func deepValues(frame []byte) (deep []span) {
	depth, deepest, start, quoted := 0, 0, 0, false
	for i := 0; i < len(frame); i++ {
		switch c := frame[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			if depth == frameDepth {
				start, deepest = i, 0
			}
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			if depth--; depth == frameDepth && deepest > tooDeep {
				deep = append(deep, span{start, i + 1})
			}
		}
	}
	return deep
}

// payloadPointers returns pointers to the application data in the given messages.
func payloadPointers(messages []*clientv1.ServerMessage) (all []*[]byte) {
	for _, m := range messages {
		switch body := m.Body.(type) {
		case *clientv1.ServerMessage_Publication:
			all = append(all, &body.Publication.Data)
		case *clientv1.ServerMessage_Direct:
			all = append(all, &body.Direct.Data)
		case *clientv1.ServerMessage_Rpc:
			all = append(all, &body.Rpc.Data)
		case *clientv1.ServerMessage_History:
			for _, p := range body.History.Publications {
				all = append(all, &p.Data)
			}
		}
	}
	return all
}
