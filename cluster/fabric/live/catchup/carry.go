package catchup

import (
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	pausev1 "hawser/proto/support/pause/v1"
)

// This file saves and restores a Sender's state during an in-place upgrade. The new process keeps the sender's ID and
// continues its numbering, so the lanes see only a sender that was silent for a while. Several nodes can
// therefore pause at once.

// Export returns the state for Import. It must be called instead of Leave, after the last message has been sent.
func (s *Sender) Export(now time.Time) *pausev1.Sender {
	s.mu.Lock()
	defer s.mu.Unlock()
	exported := &pausev1.Sender{
		Process:    s.cfg.Process,
		Number:     s.nextNumber(now),
		ExportedUs: now.UnixMicro(),
		Forgotten:  []*pausev1.Numbered{{Number: s.log.forgotten}},
	}
	for tenant, t := range s.log.tenants {
		exported.Forgotten = append(exported.Forgotten, &pausev1.Numbered{Name: []byte(tenant), Number: t.forgotten})
		for _, g := range []generation{t.older, t.newer} {
			for key, number := range g.numbers {
				if number == t.latest(key) {
					exported.Keys = append(exported.Keys, &pausev1.Numbered{Name: []byte(key), Number: number})
				}
			}
		}
		for i := range t.messages {
			m := &t.messages[i]
			stamped := nats.Msg{Subject: m.subject, Reply: s.stampOf(m), Header: m.header, Data: m.data}
			exported.Messages = append(exported.Messages, bus.EncodeMessage(&stamped))
		}
	}
	return exported
}

// Import makes s continue as the sender of the previous process. It must be called before any other method.
func (s *Sender) Import(exported *pausev1.Sender, now time.Time) {
	pause := max(now.Sub(time.UnixMicro(exported.GetExportedUs())), 0)
	s.number = exported.GetNumber()
	s.cfg.Process = exported.GetProcess()
	s.cfg.Start = now.Add(-pause - time.Duration(s.number)*time.Microsecond)
	// Lanes ignore a mark unless its count has increased. A time-based count also increases after a rollback.
	s.count = s.nextNumber(now)

	for _, key := range exported.GetKeys() {
		tenant, _ := s.cfg.Subjects.keyOf(string(key.GetName()))
		s.log.remember(s.log.tenant(tenant), string(key.GetName()), key.GetNumber())
	}
	for _, forgotten := range exported.GetForgotten() {
		if t := s.log.tenants[string(forgotten.GetName())]; t != nil {
			t.forgotten = forgotten.GetNumber()
		} else {
			s.log.forgotten = max(s.log.forgotten, forgotten.GetNumber())
		}
	}
	for _, encoded := range exported.GetMessages() {
		m := bus.DecodeMessage(encoded)
		st, isNumbered := s.cfg.Subjects.parse(m.Reply)
		if !isNumbered {
			continue // the node's prefix has changed
		}
		tenant, key := s.cfg.Subjects.keyOf(m.Subject)
		s.log.retain(s.log.tenant(tenant), message{
			number:   st.number,
			previous: st.previous,
			key:      key,
			subject:  m.Subject,
			inbox:    st.inbox,
			header:   m.Header,
			data:     m.Data,
		})
	}
}

// Origin returns the sender's ID and its start time. A message's number is the time since that start.
func (s *Sender) Origin() (process string, start time.Time) { return s.cfg.Process, s.cfg.Start }
