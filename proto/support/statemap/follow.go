package statemap

import (
	"cmp"
	"encoding/json"

	clientv1 "hawser/proto/client/v1"
	statev1 "hawser/proto/support/statemap/v1"
)

var (
	kindsByName = map[string]statev1.Change_Kind{OpSet: statev1.Change_KIND_SET, OpPatch: statev1.Change_KIND_PATCH,
		OpAppend: statev1.Change_KIND_APPEND, OpEnd: statev1.Change_KIND_END, OpDelete: statev1.Change_KIND_DELETE}
	statusesByName = map[string]statev1.Change_Status{Streaming: streaming, Done: done, Cancelled: cancelled}
)

// FromMessage returns a Map with the keys of a snapshot that another Map has produced for
// clients. The result has no deadlines, so it can be read but must not be used to plan updates.
func FromMessage(snapshot *clientv1.State) *Map {
	m := New(&statev1.Snapshot{Version: snapshot.Seq, StartSeq: snapshot.StartSeq, Purged: snapshot.Purged})
	m.ApplyMessage(snapshot)
	return m
}

// Message returns the snapshot for clients.
func (m *Map) Message(channel, epoch string) *clientv1.State {
	return &clientv1.State{Channel: channel, Incarnation: epoch, Seq: m.version, Snapshot: true, Ops: m.Read(nil),
		Applied: m.AppliedSince(0), StartSeq: m.start, Purged: m.isPurged}
}

// ApplyMessage is like Apply, but takes a message that another Map has produced for clients.
func (m *Map) ApplyMessage(s *clientv1.State) {
	if m.version == 0 && !s.Snapshot {
		m.StartAt(s.Seq)
	}
	for i, c := range changesOf(s.Ops) {
		if m.applyChange(cmp.Or(s.Ops[i].Version, s.Seq), c) {
			m.version = s.Seq
		}
	}
	for _, a := range s.Applied {
		m.progress.record(s.Seq, &statev1.Progress{Id: writerID("", a.Writer), Number: a.Number, Tag: a.Writer})
	}
}

// changesOf reverses Map.operationOf.
func changesOf(ops []*clientv1.Operation) []*statev1.Change {
	changes := make([]*statev1.Change, len(ops))
	for i, op := range ops {
		c := &statev1.Change{Kind: kindsByName[op.Op], Key: op.Key, Data: op.Data, Status: statusesByName[op.Status], Failed: op.Failed, Session: op.Session, User: op.User}
		switch {
		case op.Op == OpAppend:
			c.Data, c.Status = []byte(op.Text), streaming
		case op.Op == OpSet && c.Status != notStream:
			var text string
			_ = json.Unmarshal(op.Data, &text) // the other Map has quoted the text
			c.Data = []byte(text)
		}
		changes[i] = c
	}
	return changes
}
