package harness

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// WebhookBegins is the message that a node logs when it starts a new webhook.
const WebhookBegins = "new webhook started; it will receive only events that occur from now on"

// WebhookReceiver is an HTTP handler that records webhook events and deduplicates them by ID.
type WebhookReceiver struct {
	mu       sync.Mutex
	known    map[string]bool     // this and the following fields are guarded by mu
	sessions map[string][]string // events received for each session, in order
	online   map[string]bool     // online status, tracked the way that an application would track it
	repeated int
	changes  int               // number of channel events
	channels map[string]string // last event of each channel
	twice    []string          // channels that were occupied or vacated twice in a row
}

// NewWebhookReceiver returns a receiver without events.
func NewWebhookReceiver() *WebhookReceiver {
	return &WebhookReceiver{known: make(map[string]bool), sessions: make(map[string][]string), online: make(map[string]bool), channels: make(map[string]string)}
}

type hookEvent struct {
	Type      string    `json:"type"`
	ID        string    `json:"id"`
	Timestamp time.Time `json:"timestamp"`
	Data      struct {
		Session    string `json:"session"`
		Channel    string `json:"channel"`
		Generation uint64 `json:"generation"`
		Node       string `json:"node"`
		Code       uint32 `json:"code"`
	} `json:"data"`
}

// ServeHTTP implements http.Handler.
func (h *WebhookReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var events []hookEvent
	if err != nil || json.Unmarshal(body, &events) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		if h.known[e.ID] {
			h.repeated++
			continue
		}
		h.known[e.ID] = true
		if c := e.Data.Channel; c != "" {
			if h.channels[c] == e.Type {
				h.twice = append(h.twice, c+" "+e.Type)
			}
			h.channels[c] = e.Type
			h.changes++
			continue
		}
		s := e.Data.Session
		h.sessions[s] = append(h.sessions[s], hookLine(e.Type == "session.opened" || e.Type == "session.moved", e.Data.Node, e.Data.Generation, e.Timestamp.UnixMilli(), e.Data.Code))
		if e.Type != "session.replaced" {
			h.online[s] = e.Type != "session.closed"
		}
	}
}

func hookLine(opened bool, node string, generation uint64, at int64, code uint32) string {
	return fmt.Sprintf("opened %v on %s generation %d at %d code %d", opened, node, generation, at, code)
}

// Count returns the number of distinct session events.
func (h *WebhookReceiver) Count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.known) - h.changes
}

// RepeatedChanges lists the channels for which the same event type was received twice in a row.
func (h *WebhookReceiver) RepeatedChanges() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.twice)
}

// CheckAgainstJournal waits until the receiver has every journal event and each channel's last event is channel.occupied.
func (h *WebhookReceiver) CheckAgainstJournal(t *testing.T, natsURL string, channels []string) {
	t.Helper()
	journal, wrong := openJournalReader(t, natsURL), []string(nil)
	if !testkit.Poll(func() bool {
		journal.readOn(t)
		wrong = h.differences(journal, channels)
		return len(wrong) == 0
	}) {
		t.Errorf("the webhook receiver differs from the journal in %d places, including:\n%s", len(wrong), strings.Join(wrong[:min(3, len(wrong))], "\n"))
	}
	if journal.records == 0 {
		t.Error("the journal has no records")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	t.Logf("%d events of %d sessions and %d of channels; %d were repeated", journal.records, len(journal.sessions), h.changes, h.repeated)
}

// journalReader holds the journal's events for each session.
type journalReader struct {
	stream   nats.JetStreamContext
	batches  *nats.Subscription
	read     uint64              // number of batches read
	records  int                 // number of records in those batches
	sessions map[string][]string // same format as WebhookReceiver.sessions
	up       map[string]int      // number of nodes that each session is connected to
}

func openJournalReader(t *testing.T, url string) *journalReader {
	t.Helper()
	js, err := ConnectApp(t, url).JetStream()
	if err != nil {
		t.Fatal(err)
	}
	batches, err := js.SubscribeSync("_hw.journal.>", nats.OrderedConsumer())
	if err != nil {
		t.Fatal(err)
	}
	return &journalReader{stream: js, batches: batches, sessions: make(map[string][]string), up: make(map[string]int)}
}

// readOn reads the journal entries that were written since the previous call.
func (s *journalReader) readOn(t *testing.T) {
	t.Helper()
	info, err := s.stream.StreamInfo("HW_hw_JOURNAL")
	if err != nil {
		t.Fatal(err)
	}
	for ; s.read < info.State.Msgs; s.read++ {
		b := new(clusterv1.JournalBatch)
		if err := proto.Unmarshal(NextMessage(t, s.batches).Data, b); err != nil {
			t.Fatal(err)
		}
		for _, r := range b.GetRecords() {
			s.records++
			opened, id := r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN, r.GetSession()
			s.sessions[id] = append(s.sessions[id], hookLine(opened, b.GetNode(), r.GetGeneration(), r.GetTimeMs(), r.GetCause()))
			if opened {
				s.up[id]++
			} else {
				s.up[id]--
			}
		}
	}
}

// differences describes where the receiver is out of date. The receiver must have the same
// events as the journal for each session, and must show each of the given channels as
// occupied.
func (h *WebhookReceiver) differences(s *journalReader, channels []string) (all []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, want := range s.sessions {
		if got := h.sessions[id]; !slices.Equal(got, want) || h.online[id] != (s.up[id] > 0) {
			all = append(all, fmt.Sprintf("session %s: got online=%v with the events\n\t%s\nwant online=%v with the events\n\t%s",
				id, h.online[id], strings.Join(got, "\n\t"), s.up[id] > 0, strings.Join(want, "\n\t")))
		}
	}
	for id, got := range h.sessions {
		if s.sessions[id] == nil {
			all = append(all, fmt.Sprintf("session %s is not in the journal, but the receiver got these events:\n\t%s", id, strings.Join(got, "\n\t")))
		}
	}
	for _, channel := range channels {
		if last := h.channels[channel]; last != "channel.occupied" {
			all = append(all, fmt.Sprintf("%s has subscribers, but its last event is %q", channel, last))
		}
	}
	return all
}
