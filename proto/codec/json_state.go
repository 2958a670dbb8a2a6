package codec

import (
	"strconv"

	clientv1 "hawser/proto/client/v1"
)

// This file encodes the messages of state channels.

type jsonOperation struct {
	Op          string  `json:"op"`
	Key         string  `json:"key"`
	Text        string  `json:"text"`
	Offset      *uint64 `json:"offset"`
	Status      string  `json:"status"`
	TTLMs       uint64  `json:"ttl_ms"`
	Ephemeral   bool    `json:"ephemeral"`
	Cancellable bool    `json:"cancellable"`
	Session     string  `json:"session"`
	User        string  `json:"user"`
	Fence       uint64  `json:"fence"`
	payload
}

type jsonOperations []jsonOperation

func (all jsonOperations) proto() []*clientv1.Operation {
	if len(all) == 0 {
		return nil
	}
	ops := make([]*clientv1.Operation, len(all))
	for i := range all {
		o := &all[i]
		ops[i] = &clientv1.Operation{Op: o.Op, Key: o.Key, Data: o.bytes(), Text: o.Text, Offset: o.Offset, Status: o.Status,
			TtlMs: o.TTLMs, Ephemeral: o.Ephemeral, Cancellable: o.Cancellable, Session: o.Session, User: o.User, Fence: o.Fence}
	}
	return ops
}

type jsonUpdate struct {
	Channel    string         `json:"channel"`
	Ops        jsonOperations `json:"ops"`
	IfPosition *jsonPosition  `json:"if_position"`
}

func (u *jsonUpdate) proto() *clientv1.Update {
	return &clientv1.Update{Channel: u.Channel, Ops: u.Ops.proto(), IfPosition: u.IfPosition.proto()}
}

type jsonUpdated struct {
	Position *jsonPosition `json:"position"`
}

type jsonState struct {
	Channel     string         `json:"channel"`
	Incarnation string         `json:"incarnation"`
	Seq         uint64         `json:"seq"`
	Snapshot    bool           `json:"snapshot"`
	Ops         jsonOperations `json:"ops"`
	More        bool           `json:"more"`
}

func (s *jsonState) proto() *clientv1.State {
	return &clientv1.State{Channel: s.Channel, Incarnation: s.Incarnation, Seq: s.Seq, Snapshot: s.Snapshot, Ops: s.Ops.proto(), More: s.More}
}

func appendUpdate(b []byte, u *clientv1.Update) []byte {
	o := object{b: append(b, '{')}
	o.writeText("channel", u.GetChannel())
	appendList(&o, "ops", u.GetOps(), appendOperation)
	o.writePosition("if_position", u.GetIfPosition())
	return append(o.b, '}')
}

func appendUpdated(b []byte, u *clientv1.Updated) []byte {
	o := object{b: append(b, '{')}
	o.writePosition("position", u.GetPosition())
	return append(o.b, '}')
}

func appendState(b []byte, s *clientv1.State) []byte {
	o := object{b: append(b, '{')}
	o.writeText("channel", s.GetChannel())
	o.writeText("incarnation", s.GetIncarnation())
	o.writeNumber("seq", s.GetSeq())
	o.writeFlag("snapshot", s.GetSnapshot())
	appendList(&o, "ops", s.GetOps(), appendOperation)
	o.writeFlag("more", s.GetMore())
	return append(o.b, '}')
}

func appendOperation(b []byte, op *clientv1.Operation) []byte {
	o := object{b: append(b, '{')}
	o.writeText("op", op.GetOp())
	o.writeText("key", op.GetKey())
	o.writeData(op.GetData())
	o.writeText("text", op.GetText())
	if op != nil && op.Offset != nil { // an offset of 0 differs from an absent offset
		o.writeName("offset")
		o.b = strconv.AppendUint(o.b, op.GetOffset(), 10)
	}
	o.writeText("status", op.GetStatus())
	o.writeNumber("ttl_ms", op.GetTtlMs())
	o.writeFlag("ephemeral", op.GetEphemeral())
	o.writeFlag("cancellable", op.GetCancellable())
	o.writeText("session", op.GetSession())
	o.writeText("user", op.GetUser())
	o.writeNumber("fence", op.GetFence())
	return append(o.b, '}')
}
