//go:build slow

package differential

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"hawser/tests/testkit"
)

// A side is the state of one script on one server.
type side struct {
	*server
	t         *testing.T
	sockets   map[string]*socket   // by the name of the connection
	names     map[string]string    // the name of the connection for each client ID
	positions map[string]object    // the position that a client would have saved, by slot and channel
	published map[string][]float64 // the offsets that the API's publish method has returned, by channel
}

func newSide(t *testing.T, s *server) *side {
	return &side{
		server:    s,
		t:         t,
		sockets:   map[string]*socket{},
		names:     map[string]string{},
		positions: map[string]object{},
		published: map[string][]float64{},
	}
}

// A socket is a client's connection. It is read only while the script waits for something.
type socket struct {
	side    *side
	slot    int
	conn    *websocket.Conn
	lastID  int
	since   float64 // the offset in the latest command
	replies map[int]object
	pushes  []object // except for joins and leaves
	events  []object // joins and leaves
	closed  object   // the code and the reason; nil while the socket is open
}

func (s *side) dial(c *client) {
	header := http.Header{"Cookie": {"session=" + c.name}, "Authorization": {"Basic c2VjcmV0"}}
	conn, response, err := new(websocket.Dialer).Dial("ws://"+s.address+"/connection/websocket", header)
	if err != nil {
		s.t.Fatal(err)
	}
	response.Body.Close()
	s.t.Cleanup(func() { conn.Close() })
	s.sockets[c.name] = &socket{side: s, slot: c.slot, conn: conn, replies: map[int]object{}}
}

func decode(text string) (o object) {
	if json.Unmarshal([]byte(text), &o) != nil {
		return object{"invalid": text}
	}
	return o
}

// at returns the object at a path, or nil.
func (o object) at(path ...string) object {
	for _, key := range path {
		switch v := o[key].(type) {
		case object:
			o = v
		case map[string]any:
			o = v
		default:
			return nil
		}
	}
	return o
}

// await reads until the condition holds or the socket is closed.
func (s *socket) await(condition func() bool) {
	_ = s.conn.SetReadDeadline(time.Now().Add(testkit.Patience)) // the read reports a broken socket
	for s.closed == nil && !condition() {
		_, message, err := s.conn.ReadMessage()
		if e, ok := errors.AsType[*websocket.CloseError](err); ok {
			s.closed = object{"code": e.Code, "reason": e.Text}
		} else if err != nil {
			s.closed = object{"code": "none", "reason": err.Error()}
		}
		for line := range strings.Lines(string(message)) {
			s.receive(decode(line))
		}
	}
}

func (s *socket) receive(m object) {
	id, _ := m["id"].(float64)
	switch push := m.at("push"); {
	case len(m) == 0:
		s.write("{}")
	case id > 0:
		delete(m, "id")
		s.replies[int(id)] = m
	case push["join"] != nil || push["leave"] != nil:
		s.events = append(s.events, push)
	case push != nil:
		s.pushes = append(s.pushes, push)
	default:
		s.pushes = append(s.pushes, m)
	}
}

func (s *socket) write(text string) {
	_ = s.conn.WriteMessage(websocket.TextMessage, []byte(text)) // the next read reports a closed socket
}

// call sends commands in one message and returns their replies. A closed socket replies with {"close":…}.
func (s *socket) call(method string, params ...object) (replies []object) {
	var lines []string
	for _, p := range params {
		s.lastID++
		lines = append(lines, encode(object{"id": s.lastID, method: p}))
	}
	s.write(strings.Join(lines, "\n"))
	for id := s.lastID - len(params) + 1; id <= s.lastID; id++ {
		s.await(func() bool { return s.replies[id] != nil })
		if s.replies[id] == nil {
			s.replies[id] = object{"close": s.closed}
		}
		replies = append(replies, s.replies[id])
		delete(s.replies, id)
	}
	return replies
}

// flush receives everything that the server has queued for the socket.
func (s *socket) flush() { s.call("unsubscribe", object{"channel": "nothing"}) }

func positionKey(slot int, channel any) string { return fmt.Sprint(slot, " ", channel) }

// start saves the position of a new subscription. It turns the publications in the result into pushes,
// which is how the client libraries present them.
func (s *socket) start(channel any, result object) {
	if result == nil {
		return
	}
	s.side.positions[positionKey(s.slot, channel)] = object{"offset": result["offset"], "epoch": result["epoch"]}
	recovered, _ := result["publications"].([]any)
	for _, p := range recovered {
		s.pushes = append(s.pushes, object{"channel": channel, "pub": p})
	}
	delete(result, "publications")
}

// takePushes returns the pushes since the previous call, ordered by channel, and advances the positions.
func (s *socket) takePushes() (pushes []object) {
	pushes, s.pushes = s.pushes, nil
	for _, push := range pushes {
		s.start(push["channel"], push.at("subscribe"))
		if p := s.side.positions[positionKey(s.slot, push["channel"])]; p != nil && push.at("pub")["offset"] != nil {
			p["offset"] = push.at("pub")["offset"]
		}
	}
	slices.SortStableFunc(pushes, func(a, b object) int {
		return strings.Compare(fmt.Sprint(a["channel"]), fmt.Sprint(b["channel"]))
	})
	return pushes
}

// recovering returns the parameters that recover a channel from the position that the slot has saved.
func (s *side) recovering(slot int, channel string) object {
	params := object{"recover": true, "recoverable": true}
	maps.Copy(params, s.positions[positionKey(slot, channel)])
	return params
}

// perform sends a step's commands and returns the replies.
func (s *side) perform(st *step) []object {
	params := st.params(s)
	if st.client == nil {
		reply := s.post(st.method, params[0])
		if offset, ok := reply.at("result")["offset"].(float64); ok && st.method == "publish" {
			s.published[st.channel] = append(s.published[st.channel], offset)
		}
		return []object{reply}
	}
	socket := s.sockets[st.client.name]
	socket.since, _ = params[0]["offset"].(float64)
	replies := socket.call(st.method, params...)
	socket.start(st.channel, replies[0].at("subscribe"))
	if result := replies[0].at("connect"); result != nil {
		s.names[fmt.Sprint(result["client"])] = st.client.name
		for channel := range result.at("subs") {
			socket.start(channel, result.at("subs", channel))
		}
	}
	return replies
}

func (s *side) post(method string, params object) object {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://"+s.address+"/api/"+method,
		strings.NewReader(encode(params)))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("X-API-Key", apiKey)
	response, err := s.api.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return object{"error": object{"code": response.Status}}
	}
	return decode(string(body))
}

// idOf returns the client ID of a connection.
func (s *side) idOf(c *client) string {
	for id, name := range s.names {
		if name == c.name {
			return id
		}
	}
	return ""
}

// describe encodes a value with the names of connections in place of their client IDs.
func (s *side) describe(v any) string {
	text := encode(v)
	for id, name := range s.names {
		text = strings.ReplaceAll(text, id, name)
	}
	return text
}
