package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

const testStream = "HW_hw_all"

func openStore(t *testing.T) *Store {
	t.Helper()
	srv := natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir, o.JetStreamMaxStore, o.JetStreamMaxMemory = true, t.TempDir(), 256<<20, 256<<20
	})
	connection := natstest.Connect(t, srv.ClientURL())
	s, err := New(connection, connection.Close, "hw", "", map[string]int64{testStream: 64 << 20})
	must(t, err)
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func createStream(t *testing.T, s *Store, change func(*jetstream.StreamConfig)) {
	t.Helper()
	c := jetstream.StreamConfig{
		Name:        testStream,
		Subjects:    []string{"hw.pub.>"},
		AllowDirect: true,
		MaxBytes:    128 << 20,
	}
	change(&c)
	_, err := s.api.CreateStream(t.Context(), c)
	must(t, err)
}

func publish(t *testing.T, s *Store, channel string, data []byte, header nats.Header) {
	t.Helper()
	_, err := s.api.PublishMsg(t.Context(), &nats.Msg{Subject: "hw.pub.demo." + channel, Data: data, Header: header})
	must(t, err)
}

// readChannel returns the stored messages of a channel.
func readChannel(t *testing.T, s *Store, channel string) (all []jetstream.RawStreamMsg) {
	t.Helper()
	for seq := uint64(1); ; {
		var response struct {
			Message struct {
				jetstream.RawStreamMsg
				Seq     uint64 `json:"seq"`
				Headers []byte `json:"hdrs"`
			}
		}
		err := s.request(t.Context(), s.apiPrefix+"STREAM.MSG.GET."+testStream,
			encode(map[string]any{"seq": seq, "next_by_subj": "hw.pub.demo." + channel}), &response)
		if streams.HasCode(err, jetstream.JSErrCodeMessageNotFound) {
			return all
		}
		must(t, err)
		m := response.Message
		m.Sequence, seq = m.Seq, m.Seq+1
		if m.Headers != nil {
			m.Header, err = nats.DecodeHeadersMsg(m.Headers)
			must(t, err)
		}
		all = append(all, m.RawStreamMsg)
	}
}

func restore(t *testing.T, s *Store, saved *Stream, snapshot []byte) {
	t.Helper()
	p, err := s.Plan(t.Context(), saved)
	must(t, err)
	must(t, s.Reserve(t.Context(), []*Plan{p}))
	must(t, s.Restore(t.Context(), p, func() io.Reader { return bytes.NewReader(snapshot) }))
	must(t, s.Activate(t.Context(), p))
}

// interruptedWriter calls a function before its first write.
type interruptedWriter struct {
	bytes.Buffer
	interrupt func()
}

func (w *interruptedWriter) Write(p []byte) (int, error) {
	if interrupt := w.interrupt; interrupt != nil {
		w.interrupt = nil
		interrupt()
	}
	return w.Buffer.Write(p)
}

// TestChangesDuringSave replaces messages that the snapshot has not reached yet.
func TestChangesDuringSave(t *testing.T) {
	for name, stall := range map[string]bool{"running snapshot": false, "snapshot canceled by NATS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if stall && testkit.Sampled() {
				t.Skip("NATS cancels a snapshot after 5s")
			}
			s := openStore(t)
			createStream(t, s, func(c *jetstream.StreamConfig) {
				c.MaxMsgsPerSubject, c.AllowRollup, c.Storage = 3, true, jetstream.MemoryStorage
			})
			publish(t, s, "busy", []byte("0"), nil)
			filler, random := make([]byte, 512<<10), rand.NewChaCha8([32]byte{})
			for i := range 40 { // more than NATS sends without acknowledgments
				_, _ = random.Read(filler)
				publish(t, s, fmt.Sprint("filler", i), filler, nil)
			}
			publish(t, s, "busy", []byte("1"), nil)
			publish(t, s, "compacted", []byte("old base"), nil)
			ended, err := s.connection.SubscribeSync("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.>")
			must(t, err)
			w := &interruptedWriter{interrupt: func() {
				for _, text := range []string{"2", "3", "4"} {
					publish(t, s, "busy", []byte(text), nats.Header{"Hw-Tag": {"a", "b"}, "Nats-Msg-Id": {text}})
				}
				publish(t, s, "compacted", []byte("new base"), nats.Header{
					jetstream.MsgRollup: {jetstream.MsgRollupSubject},
				})
				if stall {
					_, err := ended.NextMsg(natstest.Patience)
					must(t, err)
				}
			}}
			saved, err := s.Save(t.Context(), testStream, w)
			must(t, err)
			channels := []string{"busy", "compacted", "filler0", "filler39"}
			want := make(map[string][]jetstream.RawStreamMsg)
			for _, channel := range channels {
				want[channel] = readChannel(t, s, channel)
			}
			restore(t, s, saved, w.Bytes())
			for _, channel := range channels {
				if got := readChannel(t, s, channel); len(got) == 0 || !reflect.DeepEqual(got, want[channel]) {
					t.Errorf("%s: got %d messages, which differ from the %d in the stream",
						channel, len(got), len(want[channel]))
				}
			}
			if info, err := s.fetchInfo(t.Context(), testStream); err != nil || info.State.Msgs != 44 ||
				info.State.LastSeq != 47 {
				t.Errorf("got %+v and error %v, want 44 messages up to number 47", info, err)
			}
		})
	}
}

func TestEmptyStreams(t *testing.T) {
	for _, removed := range []uint64{0, 2} {
		s := openStore(t)
		createStream(t, s, func(*jetstream.StreamConfig) {})
		for range removed {
			publish(t, s, "a", nil, nil)
			must(t, natstest.StreamOf(t, s.connection, testStream).Purge(t.Context()))
		}
		var snapshot bytes.Buffer
		saved, err := s.Save(t.Context(), testStream, &snapshot)
		must(t, err)
		restore(t, s, saved, snapshot.Bytes())
		if info, err := s.fetchInfo(t.Context(), testStream); err != nil || info.State.Msgs != 0 ||
			info.State.LastSeq != removed {
			t.Errorf("got %+v and error %v, want an empty stream that ends at %d", info, err, removed)
		}
	}
}

func TestMismatches(t *testing.T) {
	s := openStore(t)
	createStream(t, s, func(c *jetstream.StreamConfig) { c.MaxBytes = 1 << 20 })
	publish(t, s, "a", []byte("kept"), nil)
	for want, saved := range map[string]*Stream{
		"does not belong": {Config: jetstream.StreamConfig{Name: "ORDERS"}},
		"history_bytes":   {Config: jetstream.StreamConfig{Name: testStream, MaxBytes: 128 << 20}, Bytes: 65 << 20},
		"limit in this": {
			Config: jetstream.StreamConfig{Name: testStream + "+acme+1", MaxBytes: 128 << 20},
			Bytes:  65 << 20,
		},
		"max_payload":       {Config: jetstream.StreamConfig{Name: testStream}, LargestMessage: 2 << 20},
		"the NATS storage ": {Config: jetstream.StreamConfig{Name: "HW_hw_large", MaxBytes: 1 << 30}},
	} {
		first, err := s.Plan(t.Context(), &Stream{
			Config: jetstream.StreamConfig{Name: "HW_hw_small", MaxBytes: 1 << 20},
		})
		must(t, err)
		p, err := s.Plan(t.Context(), saved)
		if err == nil {
			err = s.Reserve(t.Context(), []*Plan{first, p})
		}
		if !errors.As(err, new(*MismatchError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a mismatch that contains %q", err, want)
		}
	}
	account, err := s.api.AccountInfo(t.Context())
	if err != nil || account.Streams != 1 || len(readChannel(t, s, "a")) != 1 {
		t.Errorf("the refusals have changed the streams: got %+v and error %v", account, err)
	}
}

// TestInterruptedRestore verifies that no node uses a parked stream, and that the restore can be repeated.
func TestInterruptedRestore(t *testing.T) {
	s, ctx := openStore(t), t.Context()
	createStream(t, s, func(*jetstream.StreamConfig) {})
	publish(t, s, "a", []byte("saved"), nil)
	var snapshot bytes.Buffer
	saved, err := s.Save(ctx, testStream, &snapshot)
	must(t, err)
	// The restore must have no stream to delete. If nats-server 2.15 deletes a stream while it is still removing
	// the files of an earlier one with that name, it keeps the messages (see fileStore.Delete).
	s = openStore(t)
	p, err := s.Plan(ctx, saved)
	must(t, err)
	must(t, s.Restore(ctx, p, func() io.Reader { return bytes.NewReader(snapshot.Bytes()) }))

	leads := false
	k := streams.Keeper{
		Name:         testStream,
		API:          func() jetstream.JetStream { return s.api },
		IsLeader:     func() bool { return leads },
		ReplicaCount: 1,
		Want:         func(have jetstream.StreamConfig) jetstream.StreamConfig { return have },
		Log:          conditions.NewLog(new(natstest.Log).Logger()),
	}
	if _, err := k.Reconcile(ctx, saved.Created); !errors.Is(err, streams.ErrRestoring) {
		t.Errorf("during the restore: got %v, want %v", err, streams.ErrRestoring)
	}
	leads = true
	if _, err := k.Reconcile(ctx, saved.Created); err == nil {
		t.Error("the leader uses an incomplete stream")
	}
	if info, err := k.Reconcile(ctx, saved.Created); err != nil || info.State.Msgs != 0 {
		t.Errorf("after the interruption: got %+v and error %v, want an empty stream", info, err)
	}
	if err := s.Activate(ctx, p); err == nil {
		t.Error("the interrupted restore has activated a stream that it did not restore")
	}
	restore(t, s, saved, snapshot.Bytes())
	if got := readChannel(t, s, "a"); len(got) != 1 {
		t.Errorf("got %d messages after the second restore, want 1", len(got))
	}
}
