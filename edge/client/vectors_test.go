package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// object is a JSON object in a test vector.
type object map[string]any

func (o object) text(key string) string { s, _ := o[key].(string); return s }

// stage holds the state of one running vector: a client, the servers that it dials, and the
// events that its application has received.
type stage struct {
	t      *testing.T
	codec  codec.Protocol
	client *Client
	dials  chan *dialing
	conns  map[string]*actor
	subs   map[string]*Subscription
	holds  map[string]chan bool // blocked Recover callbacks, by channel

	mu     sync.Mutex
	events []object // guarded by mu; callback events that no step has matched yet, in order
	calls  []object // guarded by mu; call results that no step has matched yet
}

// dialing is a dial that is waiting for a step to decide its outcome.
type dialing struct {
	addr  string
	reply chan net.Conn
}

// actor simulates the server side of one connection.
type actor struct {
	gws.BuiltinEventHandler
	stage    *stage
	ws       *gws.Conn
	url      chan string
	asked    map[string]uint32 // command IDs by name; owned by the stage
	mu       sync.Mutex
	received []object // guarded by mu; commands and closes that no step has matched yet
	ended    bool     // guarded by mu
}

func newStage(t *testing.T, p Protocol, urls []string, hasToken bool) *stage {
	const seed = 11
	if urls == nil {
		urls = []string{"ws://hawser.test/ws/demo"}
	}
	st := &stage{t: t, codec: p.codec(), dials: make(chan *dialing, 8), conns: make(map[string]*actor),
		subs: make(map[string]*Subscription), holds: make(map[string]chan bool)}
	var token func(context.Context, TokenReason) (string, error)
	if hasToken {
		token = new(issuer).token
	}
	c, err := New(Config{
		Token:    token,
		URL:      urls[0],
		MoreURLs: urls[1:],
		Protocol: p,
		Dial:     st.dial,
		Rand:     rand.New(rand.NewPCG(seed, seed)),
		OnState: func(_ context.Context, change StateChange) {
			if change.To != Connecting {
				st.told(object{"event": change.To.String()})
			}
		},
		OnUserChange: func(_ context.Context, previous string) {
			st.told(object{"event": "userchange", "previous": previous})
		},
		OnResubscribed: func(_ context.Context, r Resubscribed) {
			st.told(object{"event": "resubscribed", "channel": r.Channel, "recovered": r.Recovered})
		},
		OnDegraded: func(_ context.Context, d Degraded) {
			st.told(object{"event": "degraded", "on": d.On, "reason": d.Reason})
		},
		OnDirect: func(_ context.Context, data []byte) {
			st.told(object{"event": "direct", "data": json.RawMessage(data)})
		},
		OnGap: func(_ context.Context, g Gap) error { st.told(gapEvent(g)); return nil },
		Accept: func(_ context.Context, sub *Subscription) Handler {
			st.mu.Lock()
			defer st.mu.Unlock()
			st.follow(sub)
			return st.deliver
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	st.client = c
	return st
}

// query returns the HistoryQuery that a history step describes.
func query(s object) (q HistoryQuery) {
	if since, ok := s["since"].(map[string]any); ok {
		q.Since = &Position{since["incarnation"].(string), uint64(since["seq"].(float64))}
	}
	limit, _ := s["limit"].(float64)
	q.Limit, q.Newest = int(limit), s["newest"] == true
	return q
}

// pageEvent converts a page to the format that the vectors use.
func pageEvent(page Page) object {
	publications := []object{}
	for _, p := range page.Publications {
		publications = append(publications, object{"seq": p.Seq, "data": json.RawMessage(p.Data)})
	}
	return object{"publications": publications, "position": place(&page.Position), "more": page.More, "gap": page.Gap}
}

func memberEvent(m Member) object {
	return withClaims(object{"session": m.Session, "user": m.User}, m.Claims)
}

func withClaims(o object, claims Claims) object {
	if claims != "" {
		o["claims"] = json.RawMessage(claims)
	}
	return o
}

func gapEvent(g Gap) object {
	return object{"event": "gap", "channel": g.Channel, "since": place(g.Since), "from": place(g.From), "live": g.Live}
}

func place(p *Position) any {
	if p == nil {
		return nil
	}
	return object{"incarnation": p.Incarnation, "seq": p.Seq}
}

func (st *stage) told(o object) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.events = append(st.events, o)
}

// play runs the steps. Each step starts after all effects of the previous steps have
// settled.
func (st *stage) play(steps []object) {
	defer st.end()
	for i, step := range steps {
		synctest.Wait()
		if err := st.step(step); err != nil {
			text, _ := json.Marshal(step)
			st.t.Fatalf("step %d %s: %v", i+1, text, err)
		}
	}
}

// end closes everything that the vector left open.
func (st *stage) end() {
	for _, a := range st.conns {
		_ = a.ws.NetConn().Close()
	}
	for _, hold := range st.holds {
		close(hold)
	}
	if err := st.client.Close(context.Background()); err != nil {
		st.t.Errorf("close: %v", err)
	}
	synctest.Wait()
	for range len(st.dials) {
		(<-st.dials).reply <- nil
	}
}

func (st *stage) step(s object) error {
	switch {
	case s["app"] != nil:
		return st.act(s)
	case s["dial"] != nil:
		return st.accept(s)
	case s["receive"] != nil:
		return st.conns[s.text("receive")].expect(s)
	case s["send"] != nil:
		return st.conns[s.text("send")].say(s)
	case s["event"] != nil:
		return st.happened(s)
	case s["wait_ms"] != nil:
		pass(time.Duration(s["wait_ms"].(float64)) * time.Millisecond)
		return nil
	case s["quiet"] != nil:
		return st.quiet()
	}
	return errors.New("unknown step")
}

// act performs an application step. Calls run on a separate goroutine, because they block
// until the response arrives.
func (st *stage) act(s object) error {
	c, ctx, channel := st.client, context.Background(), s.text("channel")
	data, _ := json.Marshal(s["data"])
	switch s.text("app") {
	case "connect":
		go func() { _ = c.Connect(ctx) }()
	case "close":
		go func() { _ = c.Close(ctx) }()
	case "subscribe":
		go st.subscribe(ctx, s)
	case "unsubscribe":
		go func() { _ = st.subs[channel].Unsubscribe(ctx) }()
	case "publish":
		go func() { st.called(s.text("as"), nil, c.PublishTagged(ctx, channel, data, tagsOf(s))) }()
	case "refresh":
		go func() { st.called(s.text("as"), nil, c.RefreshToken(ctx)) }()
	case "update":
		go func() {
			_, err := c.Update(ctx, channel, operationsOf(s)...)
			st.called(s.text("as"), nil, err)
		}()
	case "rpc":
		go func() {
			answer, err := c.RPC(ctx, s.text("method"), nil)
			st.called(s.text("as"), answer, err)
		}()
	case "stream":
		go func() {
			answers, err := take(c.Stream(ctx, s.text("method"), nil), s["take"])
			st.called(s.text("as"), encode(answers), err)
		}()
	case "history":
		go func() {
			page, err := c.History(ctx, channel, query(s))
			st.called(s.text("as"), encode(pageEvent(page)), err)
		}()
	case "presence":
		go func() {
			p, err := c.Presence(ctx, channel)
			members := []object{}
			for _, m := range p.Members {
				members = append(members, memberEvent(m))
			}
			st.called(s.text("as"), encode(object{"members": members, "total": p.Total}), err)
		}()
	case "recovered":
		st.holds[channel] <- s["fail"] == true
	default:
		return errors.New("unknown action")
	}
	return nil
}

// take reads the responses of a streaming RPC. If most is a number, it stops after that
// many responses.
func take(stream iter.Seq2[[]byte, error], most any) (answers []json.RawMessage, err error) {
	for data, err := range stream {
		if err != nil {
			return nil, err
		}
		answers = append(answers, data)
		if most == float64(len(answers)) {
			break
		}
	}
	return answers, nil
}

func (st *stage) called(as string, data []byte, err error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	o := object{"event": "done", "as": as}
	var refused *Error
	switch {
	case errors.As(err, &refused):
		o["event"], o["code"] = "error", refused.Code
	case err != nil:
		o["event"] = "error"
	case len(data) > 0:
		o["data"] = json.RawMessage(data)
	}
	if err != nil {
		o["not_sent"] = errors.Is(err, ErrNotSent)
	}
	st.calls = append(st.calls, o)
}

// subscribe creates a subscription and records events for its start and its end.
func (st *stage) subscribe(ctx context.Context, s object) {
	channel := s.text("channel")
	cfg := SubscriptionConfig{Channel: channel, Handler: st.deliver, Latest: s["latest"] == true, Filter: filterOf(s)}
	if since, ok := s["since"].(map[string]any); ok {
		cfg.Since = &Position{since["incarnation"].(string), uint64(since["seq"].(float64))}
	}
	if history, ok := s["history"].(float64); ok {
		cfg.History = int(history)
	}
	cfg.Token = s.text("token")
	if tokens, ok := s["tokens"].([]any); ok {
		cfg.TokenFunc = func(context.Context, string) (string, error) {
			st.mu.Lock()
			defer st.mu.Unlock()
			if len(tokens) == 0 {
				return "", ErrUnauthorized
			}
			token, ok := tokens[0].(string)
			if tokens = tokens[1:]; !ok {
				return "", errors.New("the token endpoint is down")
			}
			return token, nil
		}
	}
	if s["presence"] == true {
		tell := func(event string) func(context.Context, Member) {
			return func(_ context.Context, m Member) {
				o := memberEvent(m)
				o["event"], o["channel"] = event, channel
				st.told(o)
			}
		}
		cfg.OnJoin, cfg.OnLeave = tell("join"), tell("leave")
	}
	if s["hold"] == true {
		hold := make(chan bool)
		st.mu.Lock()
		st.holds[channel] = hold
		st.mu.Unlock()
		cfg.Recover = func(_ context.Context, g Gap) error {
			st.told(gapEvent(g))
			if <-hold {
				return errors.New("no snapshot")
			}
			return nil
		}
	}
	sub, err := st.client.SubscribeWith(ctx, cfg)
	st.mu.Lock()
	defer st.mu.Unlock()
	if err != nil {
		st.calls = append(st.calls, ended(channel, err))
		return
	}
	st.follow(sub)
}

// deliver is the handler for every subscription.
func (st *stage) deliver(_ context.Context, p Publication) {
	o := object{"event": "publication", "channel": p.Channel, "seq": p.Seq, "data": json.RawMessage(p.Data)}
	if p.Sender != nil {
		o["sender"] = withClaims(object{"user": p.Sender.User}, p.Sender.Claims)
	}
	if p.Tags != nil {
		o["tags"] = p.Tags
	}
	st.told(o)
}

// follow records that a subscription has started, and later records its end. The caller
// must hold mu.
func (st *stage) follow(sub *Subscription) {
	channel := sub.Channel()
	st.subs[channel] = sub
	st.calls = append(st.calls, object{"event": "subscribed", "channel": channel})
	go func() {
		<-sub.Done()
		st.mu.Lock()
		defer st.mu.Unlock()
		if err := sub.Err(); err != nil && !errors.Is(err, ErrClosed) {
			st.calls = append(st.calls, ended(channel, err))
		}
	}()
}

// tagsOf returns the tags of a publish step.
func tagsOf(s object) map[string]string {
	all, _ := s["tags"].(map[string]any)
	var tags map[string]string
	for name, value := range all {
		if tags == nil {
			tags = make(map[string]string)
		}
		tags[name] = value.(string)
	}
	return tags
}

// operationsOf returns the operations of an update step.
func operationsOf(s object) (ops []Operation) {
	for _, op := range s["ops"].([]any) {
		o := object(op.(map[string]any))
		ops = append(ops, Operation{op: o.text("op"), key: o.text("key"), data: encode(o["data"])})
	}
	return ops
}

// filterOf returns the filter of a step. A string matches a single value, and an object
// specifies bounds.
func filterOf(s object) Filter {
	all, _ := s["filter"].(map[string]any)
	f := make(Filter)
	for tag, value := range all {
		if text, ok := value.(string); ok {
			f[tag] = Match{In: []string{text}}
			continue
		}
		bounds := object(value.(map[string]any))
		f[tag] = Match{AtLeast: bounds.text("gte"), Less: bounds.text("lt")}
	}
	return f
}

func ended(channel string, err error) object {
	o := object{"event": "ended", "channel": channel}
	var refused *Error
	if errors.As(err, &refused) {
		o["code"] = refused.Code
	}
	return o
}

// happened consumes an expected event. Callback events must match in order, and call
// results may match in any order.
func (st *stage) happened(s object) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if s["as"] != nil || s["event"] == "subscribed" || s["event"] == "ended" {
		i := slices.IndexFunc(st.calls, func(o object) bool { return same(trim(o, s), s) })
		if i < 0 {
			return fmt.Errorf("not among %v", show(st.calls))
		}
		st.calls = slices.Delete(st.calls, i, i+1)
		return nil
	}
	if len(st.events) == 0 || !same(st.events[0], s) {
		return fmt.Errorf("got %v", show(st.events))
	}
	st.events = st.events[1:]
	return nil
}

// trim removes the details of an error from o that the step s does not specify.
func trim(o, s object) object {
	o = maps.Clone(o)
	for _, key := range []string{"code", "not_sent"} {
		if s[key] == nil {
			delete(o, key)
		}
	}
	return o
}

// quiet returns an error if there are any unexpected events.
func (st *stage) quiet() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if len(st.events)+len(st.calls)+len(st.dials) > 0 {
		return fmt.Errorf("got %v and %v and %d dials", show(st.events), show(st.calls), len(st.dials))
	}
	for name, a := range st.conns {
		a.mu.Lock()
		left := a.received
		a.mu.Unlock()
		if len(left) > 0 {
			return fmt.Errorf("%s received %v", name, show(left))
		}
	}
	return nil
}

// dial implements Config.Dial. A step determines the outcome.
func (st *stage) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	d := &dialing{addr, make(chan net.Conn, 1)}
	st.dials <- d
	select {
	case conn := <-d.reply:
		if conn == nil {
			return nil, errors.New("connection refused")
		}
		return conn, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// accept waits for the client to dial.
func (st *stage) accept(s object) error {
	patience := 2 * time.Minute // virtual time; longer than any backoff
	if ms, ok := s["within_ms"].(float64); ok {
		patience = time.Duration(ms) * time.Millisecond
	}
	select {
	case d := <-st.dials:
		if s["refuse"] == true || s["hang"] == true {
			if s["refuse"] == true {
				d.reply <- nil
			}
			if u := s.text("url"); !strings.HasPrefix(u, "ws://"+strings.TrimSuffix(d.addr, ":80")+"/") {
				return fmt.Errorf("dialed %s", d.addr)
			}
			return nil
		}
		ours, theirs := net.Pipe()
		a := &actor{stage: st, url: make(chan string, 1), asked: make(map[string]uint32)}
		opened := make(chan struct{})
		go a.serve(theirs, opened) // exits when the pipe closes
		d.reply <- ours
		<-opened
		if got := <-a.url; got != s.text("url") {
			return fmt.Errorf("opened %s", got)
		}
		st.conns[s.text("dial")] = a
		return nil
	case <-time.After(patience):
		return errors.New("the client does not dial")
	}
}

func (a *actor) serve(conn net.Conn, opened chan<- struct{}) {
	br := bufio.NewReader(conn)
	request, err := http.ReadRequest(br)
	if err != nil {
		a.stage.t.Errorf("handshake: %v", err)
		a.url <- ""
		close(opened)
		return
	}
	a.url <- "ws://" + request.Host + request.URL.Path
	upgrader := gws.NewUpgrader(a, &gws.ServerOption{SubProtocols: []string{string(Proto), string(JSON)}})
	a.ws, err = upgrader.UpgradeFromConn(conn, br, request)
	close(opened)
	if err == nil {
		a.ws.ReadLoop()
	}
}

// OnPing does not respond, so that a vector can simulate a silent connection.
func (a *actor) OnPing(*gws.Conn, []byte) {}

func (a *actor) OnMessage(_ *gws.Conn, frame *gws.Message) {
	messages, err := codec.DecodeClient(a.stage.codec, frame.Bytes())
	if err != nil {
		a.stage.t.Errorf("cannot decode %q: %v", frame.Bytes(), err)
	}
	for _, m := range messages {
		a.receive(m)
	}
}

func (a *actor) receive(m *clientv1.ClientMessage) {
	var o object
	_ = json.Unmarshal(codec.AppendClient(nil, codec.JSON, m), &o)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.received = append(a.received, o)
}

// OnClose records a close frame from the client. The gws library responds to the frame
// automatically.
func (a *actor) OnClose(_ *gws.Conn, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = true
	var closed *gws.CloseError
	if errors.As(err, &closed) {
		a.received = append(a.received, object{"close": float64(closed.Code)})
	}
}

// expect consumes the client's next message, several messages in any order, or a close
// frame. It advances virtual time until they arrive.
func (a *actor) expect(s object) error {
	if a == nil {
		return errors.New("no such connection")
	}
	wanted, many := s["messages"].([]any)
	switch {
	case s["close"] != nil:
		wanted = []any{object{"close": s["close"]}}
	case s["closed"] == true:
		wanted = nil
	case !many:
		wanted = []any{s["message"]}
	}
	a.stage.wait(func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		awaitsClose := s["closed"] != nil && !a.ended
		return len(a.received) >= len(wanted) && !awaitsClose
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	isCloseMissing := s["closed"] == true && !a.ended
	if len(a.received) < len(wanted) || isCloseMissing {
		return fmt.Errorf("received %v", show(a.received))
	}
	if s["closed"] == true {
		a.received = nil
	}
	for range wanted {
		i := slices.IndexFunc(wanted, func(w any) bool { return a.matches(a.received[0], w) })
		if i < 0 {
			return fmt.Errorf("received %v", show(a.received))
		}
		wanted = slices.Delete(slices.Clone(wanted), i, i+1)
		a.received = a.received[1:]
	}
	return nil
}

// wait advances virtual time until ok returns true or a time limit is reached.
func (st *stage) wait(ok func() bool) {
	for range 120 {
		if ok() {
			return
		}
		<-time.After(time.Second)
		synctest.Wait()
	}
}

// matches compares a command with the expected command, ignoring the command ID and the
// fields that the vectors leave open. It saves the ID for the response.
func (a *actor) matches(got object, want any) bool {
	id, _ := got["id"].(float64)
	bare := maps.Clone(got)
	delete(bare, "id")
	keepFields(bare, "update", "channel", "ops")
	if keepFields(bare, "connect", "resume_token", "token"); !same(bare, want) {
		keepFields(bare, "connect", "resume_token")
	}
	if !same(bare, want) {
		return false
	}
	a.asked[nameOf(bare)] = uint32(id)
	a.asked[nameOf(bare)+" "+detailOf(bare)] = uint32(id)
	return true
}

// keepFields removes all other fields from a command of the given kind.
func keepFields(command object, kind string, names ...string) {
	if fields, ok := command[kind].(map[string]any); ok {
		fields = maps.Clone(fields)
		maps.DeleteFunc(fields, func(name string, _ any) bool { return !slices.Contains(names, name) })
		command[kind] = fields
	}
}

// detailOf returns the first key of an update, or the data of a publication.
func detailOf(command object) string {
	if update, ok := command["update"].(map[string]any); ok {
		return operationsOf(update)[0].key
	}
	publish, _ := command["publish"].(map[string]any)
	return fmt.Sprint(publish["data"])
}

// nameOf returns a name for a command, such as "subscribe news", "rpc clock.now" or
// "connect".
func nameOf(command object) string {
	for kind, body := range command {
		fields, _ := body.(map[string]any)
		of, _ := fields["channel"].(string)
		if of == "" {
			of, _ = fields["method"].(string)
		}
		return strings.TrimSpace(kind + " " + of)
	}
	return ""
}

// say performs a server step. It sends messages in one frame, sends a close frame, or drops
// the connection.
func (a *actor) say(s object) error {
	switch {
	case a == nil:
		return errors.New("no such connection")
	case s["cut"] == true:
		return a.ws.NetConn().Close()
	case s["close"] != nil:
		// Also used to reply to a close, although gws has already done so.
		_ = a.ws.WriteClose(uint16(s["close"].(float64)), nil)
		return nil
	}
	messages, many := s["messages"].([]any)
	if !many {
		messages = []any{s["message"]}
	}
	var frame []byte
	for i, m := range messages {
		text, _ := json.Marshal(m)
		decoded, err := codec.DecodeServer(codec.JSON, text)
		if err != nil {
			return err
		}
		isReply := func() bool { return i == 0 || decoded[0].GetRpc() != nil }
		if s["answers"] != nil && isReply() {
			id, ok := a.asked[s.text("answers")]
			if !ok {
				return fmt.Errorf("nobody asked for %s", s.text("answers"))
			}
			decoded[0].Id = id
		}
		if a.stage.codec == codec.JSON && i > 0 {
			frame = append(frame, ',')
		}
		frame = codec.AppendServer(frame, a.stage.codec, decoded[0])
	}
	if a.stage.codec == codec.JSON {
		return a.ws.WriteMessage(gws.OpcodeText, append(append([]byte{'['}, frame...), ']'))
	}
	return a.ws.WriteMessage(gws.OpcodeBinary, frame)
}

// same reports whether a and b are equal as JSON.
func same(a, b any) bool {
	var x, y any
	_ = json.Unmarshal(encode(a), &x)
	_ = json.Unmarshal(encode(b), &y)
	return reflect.DeepEqual(x, y)
}

func show(v any) string { return string(bytes.TrimSpace(encode(v))) }

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		return []byte(err.Error())
	}
	return text
}
