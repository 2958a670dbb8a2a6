//go:build slow

package model

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// jetStream is a stream on a real NATS server. It is read in the same way as in package
// fabric.
type jetStream struct {
	t      *testing.T
	nc     *nats.Conn
	js     jetstream.JetStream
	stream jetstream.Stream
	live   *nats.Subscription
}

func newJetStream(t *testing.T, keeps int) *jetStream {
	t.Helper()
	s := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() })
	j := &jetStream{t: t, nc: natstest.Connect(t, s.ClientURL())}
	var err error
	if j.js, err = jetstream.New(j.nc); err != nil {
		t.Fatal(err)
	}
	j.stream, err = j.js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name:              "S",
		Subjects:          []string{"pub.>"},
		MaxMsgsPerSubject: int64(keeps),
		AllowDirect:       true,
		RePublish:         &jetstream.RePublish{Source: "pub.>", Destination: "live.>"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if j.live, err = j.nc.SubscribeSync("live.>"); err != nil {
		t.Fatal(err)
	}
	return j
}

// add is the real counterpart of stream.add. It stores a message and returns it as
// subscribers would receive it.
func (j *jetStream) add(subject, id, data string) (m streams.Message, again bool) {
	j.t.Helper()
	ack, err := j.js.PublishMsg(j.t.Context(), &nats.Msg{
		Subject: subject,
		Data:    []byte(data),
		Header:  nats.Header{nats.MsgIdHdr: {id}},
	})
	if err != nil {
		j.t.Fatal(err)
	}
	if ack.Duplicate {
		return streams.Message{Seq: ack.Sequence}, true
	}
	live, err := j.live.NextMsg(testkit.Patience)
	if err != nil {
		j.t.Fatal(err)
	}
	m, ok := streams.ReadMessage(live)
	if !ok {
		j.t.Fatalf("cannot read the live message %v", live.Header)
	}
	return m, false
}

func (j *jetStream) read(q streams.Query) streams.Response {
	j.t.Helper()
	question, err := json.Marshal(q)
	if err != nil {
		j.t.Fatal(err)
	}
	inbox := j.nc.NewInbox()
	answers, err := j.nc.SubscribeSync(inbox)
	if err != nil {
		j.t.Fatal(err)
	}
	defer func() { _ = answers.Unsubscribe() }() // the connection is closed at the end of the test anyway
	if err := j.nc.PublishRequest("$JS.API.DIRECT.GET.S", inbox, question); err != nil {
		j.t.Fatal(err)
	}
	var reply streams.ResponseBuilder
	for {
		m, err := answers.NextMsg(testkit.Patience)
		if err != nil {
			j.t.Fatalf("%s: %v", question, err)
		}
		if a, whole := reply.Add(m); whole {
			return a
		}
	}
}

// textOf formats the parts of a response that the fabric depends on.
func textOf(a streams.Response) string {
	var b strings.Builder
	for _, m := range a.Messages {
		fmt.Fprintf(&b, "%d %s %s, ", m.Seq, m.Subject, m.Data)
	}
	fmt.Fprintf(&b, "%d pending, up to %d, error %v", a.Pending, a.UpTo, a.Err)
	return b.String()
}

// TestStreamIsLikeJetStream applies the same operations to the simulated stream and to a
// real JetStream stream, and compares the results. Simulated runs are valid only to the
// extent that the two agree.
func TestStreamIsLikeJetStream(t *testing.T) {
	const keeps = 3
	r := testkit.Random(t)
	real := newJetStream(t, keeps)
	model := newStream("S", history.Class{Rule: channelrule.Rule{HistoryMessages: keeps}}, time.Unix(0, 0))
	subjects := []string{"pub.a", "pub.b", "pub.c", "pub.d"}
	now := time.Duration(0)
	for step := range 300 {
		now += time.Duration(r.IntN(int(2 * replicaLag)))
		if r.IntN(40) == 0 {
			model.purge()
			if err := real.stream.Purge(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		// The last subject never receives a message.
		subject, id := subjects[r.IntN(3)], fmt.Sprint("id", step-r.IntN(2))
		got, gotAgain := model.add(now, "", subject, id, fmt.Append(nil, step))
		want, wantAgain := real.add(subject, id, fmt.Sprint(step))
		if got.Seq != want.Seq || got.Prev != want.Prev || gotAgain != wantAgain {
			t.Fatalf("step %d, %s on %s: got number %d after %d, again %v, want %d after %d, %v",
				step, id, subject, got.Seq, got.Prev, gotAgain, want.Seq, want.Prev, wantAgain)
		}
		for _, q := range []streams.Query{
			{
				Seq:      1 + r.Uint64N(model.last+2),
				NextFor:  subjects[r.IntN(4)],
				Batch:    1 + r.IntN(4),
				MaxBytes: streams.PageBytes,
			},
			{Seq: 1 + r.Uint64N(model.last+2), Batch: 1 + r.IntN(9), MaxBytes: streams.PageBytes},
			{MultiLast: subjects[r.IntN(4):], Batch: 9, MaxBytes: streams.PageBytes},
		} {
			if got, want := textOf(model.read(q, now)), textOf(real.read(q)); got != want {
				t.Fatalf("step %d, %+v:\ngot  %s\nwant %s", step, q, got, want)
			}
		}
		if step%50 > 0 {
			continue
		}
		info, err := real.stream.Info(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if model.firstSeq() != info.State.FirstSeq || model.last != info.State.LastSeq {
			t.Fatalf("step %d: got %d to %d, want %d to %d",
				step, model.firstSeq(), model.last, info.State.FirstSeq, info.State.LastSeq)
		}
	}
}
