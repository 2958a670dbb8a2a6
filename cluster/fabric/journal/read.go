package journal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// maxScans is the maximum number of concurrent full scans on this node. Each scan occupies
// a CPU core. Further scans fail with code 503.
const maxScans = 2

// pageTries is the maximum number of attempts to read a page. A read can fail, for example,
// when the stream's leader changes.
const pageTries = 5

// A page request is repeated every hedgeDelay until a replica responds. At most maxHedges
// requests are sent.
const (
	maxHedges  = 6
	hedgeDelay = 120 * time.Millisecond
)

// A storedBatch is a batch read from the stream.
type storedBatch struct {
	seq   uint64
	bytes int
	batch *clusterv1.JournalBatch
}

// lastBatch reads the last batch on a subject from the stream's leader. It returns nil if
// there is none.
func (j *Journal) lastBatch(ctx context.Context, subject string) (*storedBatch, error) {
	data, seq, err := j.lastMessage(ctx, j.stream, subject)
	if err != nil || seq == 0 {
		return nil, err
	}
	return decodeBatch(seq, data)
}

// lastMessage reads the last message on a subject from the stream's leader. The returned
// sequence number is 0 if there is no such message.
func (j *Journal) lastMessage(ctx context.Context, stream, subject string) (data []byte, seq uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	// JetStream's direct get API is unsuitable here, because a lagging replica could
	// respond.
	m, err := streams.GetFromLeader(ctx, j.link.Connection, j.prefix, stream, streams.LeaderQuery{LastFor: subject})
	if err != nil {
		return nil, 0, fmt.Errorf("journal: stream %s: %w", stream, streams.ExplainError(err))
	}
	return m.Data, m.Seq, nil
}

func decodeBatch(seq uint64, data []byte) (*storedBatch, error) {
	b := new(clusterv1.JournalBatch)
	if err := proto.Unmarshal(data, b); err != nil {
		return nil, fmt.Errorf("journal: message %d: %w", seq, err)
	}
	return &storedBatch{seq: seq, bytes: len(data), batch: b}, nil
}

// scan calls fn in order for each batch whose subject matches filter, starting at the given
// sequence number. It may miss the newest batches if it reads from a lagging replica.
func (j *Journal) scan(ctx context.Context, filter string, from uint64, fn func(*storedBatch) error) error {
	return j.scanFrom(ctx, streams.Query{Seq: max(from, 1), NextFor: filter}, fn)
}

// scanFrom is like scan, but takes the starting position and the filter from q.
func (j *Journal) scanFrom(ctx context.Context, q streams.Query, fn func(*storedBatch) error) error {
	inbox := j.link.Connection.NewInbox()
	sub, err := j.link.Connection.SubscribeSync(inbox + ".*")
	if err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the NATS connection is closed
	q.Batch, q.MaxBytes = streams.PageMessages, streams.PageBytes
	for page := 0; ; page++ {
		a, err := j.readPage(ctx, sub, inbox, page, q)
		if err != nil {
			return err
		}
		for i := range a.Messages {
			m := &a.Messages[i]
			b, err := decodeBatch(m.Seq, m.Data)
			if err == nil {
				err = fn(b)
			}
			if err != nil {
				return err
			}
			q.Seq, q.From = m.Seq+1, nil
		}
		if a.Pending == 0 || len(a.Messages) == 0 {
			return nil
		}
	}
}

// readPage reads one page of the journal with a JetStream direct get request. It retries if
// the read fails.
func (j *Journal) readPage(
	ctx context.Context,
	sub *nats.Subscription,
	inbox string,
	page int,
	q streams.Query,
) (streams.Response, error) {
	var a streams.Response
	for try := range pageTries {
		reply := inbox + "." + strconv.Itoa(page*pageTries+try)
		a = j.getPage(ctx, sub, reply, q)
		if a.Err == nil {
			return a, nil
		}
		if ctx.Err() != nil {
			return a, context.Cause(ctx)
		}
		ticks.Sleep(ctx, journalBackoff.Delay(try))
	}
	return a, a.Err
}

// getPage requests one page of the journal. NATS may route the request to an unresponsive
// replica, so getPage repeats the request until a response begins to arrive. Only that
// first response is used.
func (j *Journal) getPage(
	ctx context.Context,
	sub *nats.Subscription,
	reply string,
	request streams.Query,
) streams.Response {
	question, err := json.Marshal(request)
	if err != nil {
		panic("fabric: cannot encode direct get request: " + err.Error()) // encoding strings and numbers cannot fail
	}
	ctx, cancel := context.WithTimeout(ctx, streams.ReadTimeout)
	defer cancel()
	var m *nats.Msg
	for sent := 1; m == nil; sent++ {
		inbox := reply + "-" + strconv.Itoa(sent)
		if err := j.link.Connection.PublishRequest(j.prefix+"DIRECT.GET."+j.stream, inbox, question); err != nil {
			return streams.Response{Err: status.OfPublish(err)}
		}
		wait := hedgeDelay
		if sent == maxHedges {
			wait = streams.ReadTimeout
		}
		waiting, stop := context.WithTimeout(ctx, wait)
		m, err = nextMessage(waiting, sub, func(subject string) bool { return strings.HasPrefix(subject, reply+"-") })
		stop()
		mayRetry := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
		if err != nil && !mayRetry {
			return failedPage(err)
		}
	}
	var r streams.ResponseBuilder
	for chosen := m.Subject; ; {
		if a, whole := r.Add(m); whole {
			return a
		}
		if m, err = nextMessage(ctx, sub, func(subject string) bool { return subject == chosen }); err != nil {
			return failedPage(err)
		}
	}
}

// nextMessage returns the next message whose subject satisfies the given predicate. It
// discards late responses to other requests.
func nextMessage(ctx context.Context, sub *nats.Subscription, wanted func(subject string) bool) (*nats.Msg, error) {
	for {
		m, err := sub.NextMsgWithContext(ctx)
		if err != nil || wanted(m.Subject) {
			return m, err
		}
	}
}

func failedPage(err error) streams.Response {
	if errors.Is(err, nats.ErrNoResponders) {
		return streams.Response{Err: status.ErrNoStream}
	}
	return streams.Response{Err: status.ErrReadTimeout}
}

// parseSegment extracts the node and the incarnation from a segment's subject.
func (j *Journal) parseSegment(subject string) (Segment, bool) {
	node, number, ok := strings.Cut(strings.TrimPrefix(subject, j.subject), ".")
	incarnation, err := strconv.ParseUint(number, 10, 64)
	return Segment{Node: node, Incarnation: incarnation}, ok && err == nil && strings.HasPrefix(subject, j.subject)
}
