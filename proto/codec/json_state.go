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
	Version     uint64  `json:"version"`
	Incarnation string  `json:"incarnation"`
	Failed      bool    `json:"failed"`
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
			TtlMs: o.TTLMs, Ephemeral: o.Ephemeral, Cancellable: o.Cancellable, Session: o.Session, User: o.User, Fence: o.Fence,
			Version: o.Version, Incarnation: o.Incarnation, Failed: o.Failed}
	}
	return ops
}

type jsonUpdate struct {
	Channel    string         `json:"channel"`
	Ops        jsonOperations `json:"ops"`
	IfPosition *jsonPosition  `json:"if_position"`
	Writer     string         `json:"writer"`
	Number     uint32         `json:"number"`
	After      uint32         `json:"after"`
	RetrySince *jsonPosition  `json:"retry_since"`
}

func (u *jsonUpdate) proto() *clientv1.Update {
	return &clientv1.Update{Channel: u.Channel, Ops: u.Ops.proto(), IfPosition: u.IfPosition.proto(),
		Writer: u.Writer, Number: u.Number, After: u.After, RetrySince: u.RetrySince.proto()}
}

type jsonUpdated struct {
	Numbered bool          `json:"numbered"`
	Position *jsonPosition `json:"position"`
}

type jsonState struct {
	Channel     string         `json:"channel"`
	Incarnation string         `json:"incarnation"`
	Seq         uint64         `json:"seq"`
	Snapshot    bool           `json:"snapshot"`
	Ops         jsonOperations `json:"ops"`
	More        bool           `json:"more"`
	Applied     []jsonApplied  `json:"applied"`
	StartSeq    uint64         `json:"start_seq"`
	Purged      bool           `json:"purged"`
}

type jsonApplied struct {
	Writer string `json:"writer"`
	Number uint32 `json:"number"`
}

func (s *jsonState) proto() *clientv1.State {
	m := &clientv1.State{Channel: s.Channel, Incarnation: s.Incarnation, Seq: s.Seq, Snapshot: s.Snapshot, Ops: s.Ops.proto(), More: s.More,
		StartSeq: s.StartSeq, Purged: s.Purged}
	for _, a := range s.Applied {
		m.Applied = append(m.Applied, &clientv1.Applied{Writer: a.Writer, Number: a.Number})
	}
	return m
}

func appendUpdate(b []byte, u *clientv1.Update) []byte {
	o := object{b: append(b, '{')}
	o.writeText("channel", u.GetChannel())
	appendList(&o, "ops", u.GetOps(), appendOperation)
	o.writePosition("if_position", u.GetIfPosition())
	o.writeText("writer", u.GetWriter())
	o.writeNumber("number", uint64(u.GetNumber()))
	o.writeNumber("after", uint64(u.GetAfter()))
	o.writePosition("retry_since", u.GetRetrySince())
	return append(o.b, '}')
}

func appendUpdated(b []byte, u *clientv1.Updated) []byte {
	o := object{b: append(b, '{')}
	o.writePosition("position", u.GetPosition())
	o.writeFlag("numbered", u.GetNumbered())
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
	appendList(&o, "applied", s.GetApplied(), appendApplied)
	o.writeNumber("start_seq", s.GetStartSeq())
	o.writeFlag("purged", s.GetPurged())
	return append(o.b, '}')
}

func appendApplied(b []byte, a *clientv1.Applied) []byte {
	o := object{b: append(b, '{')}
	o.writeText("writer", a.GetWriter())
	o.writeNumber("number", uint64(a.GetNumber()))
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
	o.writeNumber("version", op.GetVersion())
	o.writeText("incarnation", op.GetIncarnation())
	o.writeFlag("failed", op.GetFailed())
	return append(o.b, '}')
}
