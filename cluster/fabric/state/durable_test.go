package state_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
)

func openSingleNode(t *testing.T) *node {
	return openNode(t, "a", "", func(cfg *fabric.Config) {
		cfg.Embedded.JetStream, cfg.Embedded.StoreDir, cfg.Embedded.Listen = true, t.TempDir(), "127.0.0.1:0"
	}).waitReady()
}

// TestBaseIsSyncedBeforeItReplacesRecords watches the messages that a compaction sends.
func TestBaseIsSyncedBeforeItReplacesRecords(t *testing.T) {
	n := openSingleNode(t)
	n.write(set("a", "0")) // the first base replaces nothing
	connection, sent := n.fabric.Parts().Endpoint.Control.Connection, make(chan *nats.Msg, 4096)
	for _, subject := range []string{"_hw.>", "$JS.API.STREAM.PURGE.>"} {
		if _, err := connection.ChanSubscribe(subject, sent); err != nil {
			t.Fatal(err)
		}
	}
	for n.Stats().Compactions == 0 {
		n.write(set("a", filler(4000)))
	}
	n.write(set("a", "1"))
	for previous := ""; ; {
		m := natstest.Take(t, "the removal of the old records", sent)
		if m.Header.Get(jetstream.MsgRollup) != "" {
			t.Fatal("a base has replaced the records before it was synced")
		}
		if strings.Contains(m.Subject, "PURGE") {
			if previous != streams.SyncSubject("hw", "a") {
				t.Errorf("the removal follows %s, want a sync", previous)
			}
			break
		}
		if m.Reply != "" && (len(m.Data) > 4000 || strings.Contains(m.Subject, ".sync.")) {
			previous = m.Subject
		}
	}
	n.expectRead("a=1")
}

// TestSoleReplicaIsSynced counts the requests for a sync that each kind of update causes.
func TestSoleReplicaIsSynced(t *testing.T) {
	n := openSingleNode(t)
	connection := n.fabric.Parts().Endpoint.Control.Connection
	requests := make(chan *nats.Msg, 16)
	if _, err := connection.ChanSubscribe(streams.SyncSubject("hw", "a"), requests); err != nil {
		t.Fatal(err)
	}
	n.Enter(tenant, board, "session")
	cursor := set("cursor", "1")
	cursor.Ephemeral = true
	for _, step := range []struct {
		op    *op
		syncs int
	}{{set("a", "1"), 1}, {cursor, 0}, {add("t", "x"), 0}, {&op{Op: "end", Key: "t"}, 1}, {del("a"), 1}} {
		_, err := n.try("session", updateOf(step.op))
		if err := errors.Join(err, connection.Flush()); err != nil || len(requests) != step.syncs {
			t.Errorf("%v: got %d syncs and error %v, want %d syncs", step.op, len(requests), err, step.syncs)
		}
		for range len(requests) {
			<-requests
		}
	}
}
