package session

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
)

var rewrite = flag.Bool("rewrite", false, "write what happens into testdata instead of comparing")

// TestSessionScripts runs the scripts in testdata/scripts. Each line has one of these
// forms:
//
//	# a comment
//	= max_channels 2            a setting; rules are "= rule PATTERN SUBSCRIBE PUBLISH [app|strict|sender|tags]"
//	> connect#1 token=t         an event: commands, joined by " + ", or one of
//	                            verified opened decided acquired join-failed published
//	                            answered disconnect move fenced history-read degraded
//	                            ping-frame pong-frame socket-closed admit dismiss renew
//	                            grounds-verified hook-answered review-due wait expired
//	                            predecessors-done pause unpause set-publish
//	< authenticate#1 token=t    an expected effect of the preceding event
//
// To update the expected effects, run:
//
//	go test ./actors/session -run Scripts -rewrite
func TestSessionScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/scripts/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("stories: %d files, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(want))
			if *rewrite {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("%s tells another story; got:\n%s", file, got)
			}
		})
	}
}

// story holds the session that a script tests.
type story struct {
	t         *testing.T
	config    Config
	rules     []Rule
	degraded  string
	session   *Session
	now       time.Time
	want      Selection     // copied from the last Acquire into the next Acquired
	verifying VerifyGrounds // the last such effect
	asking    AskHookAgain  // the last such effect
	withdrawn withdrawnAt
}

// withdrawnAt implements Withdrawals with the time of each channel's withdrawal.
type withdrawnAt map[string]time.Time

func (w withdrawnAt) Check(channel string, c Credential) error {
	if at, found := w[channel]; found && c.IssuedMs <= at.UnixMilli() {
		return statusError(403)
	}
	return nil
}

// play runs a script and returns it with the actual effects in place of the expected
// effects.
func play(t *testing.T, script string) string {
	s := &story{t: t, config: DefaultConfig(), now: time.Unix(1_800_000_000, 0), withdrawn: withdrawnAt{}}
	s.config.Node, s.config.RateMessages, s.config.RateBytes = "n1", 0, 0
	var out bytes.Buffer
	for line := range strings.Lines(script) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "<") {
			continue
		}
		fmt.Fprintln(&out, line)
		switch mark, rest, _ := strings.Cut(line, " "); mark {
		case "=":
			s.set(strings.Fields(rest))
		case ">":
			for _, effect := range s.step(rest) {
				fmt.Fprintf(&out, "< %s\n", describe(effect, s.now))
			}
		}
	}
	return out.String()
}

func (s *story) set(words []string) {
	s.t.Helper()
	if words[0] == "rule" {
		r := Rule{Pattern: words[1], Subscribe: s.access(words[2]), Publish: s.access(words[3]), PublishTo: ToChannel}
		switch {
		case len(words) > 4 && words[4] == "strict":
			r.WhenDegraded = channelrule.RefuseDegraded
		case len(words) > 4 && words[4] == "sender":
			r.Sender, r.Presence = true, true
		case len(words) > 4 && words[4] == "tags":
			r.Tags = true
		case len(words) > 4 && words[4] == "state":
			r.Class = channelrule.State
		case len(words) > 4:
			r.PublishTo = ToApp
		}
		s.rules = append(s.rules, r)
		return
	}
	fields := map[string]*int{"max_channels": &s.config.MaxChannels, "max_rpc": &s.config.MaxRPCInFlight,
		"rate_messages": &s.config.RateMessages, "rate_burst": &s.config.RateBurst, "rate_bytes": &s.config.RateBytes}
	field := fields[words[0]]
	if field == nil {
		s.t.Fatalf("unknown setting %q", words[0])
	}
	*field = s.number(words[1])
}

func (s *story) access(word string) channelrule.Access {
	access := map[string]channelrule.Access{
		"refuse":   Refuse,
		"allow":    Allow,
		"by_token": ByToken,
		"by_app":   ByApp,
	}[word]
	if access == "" {
		s.t.Fatalf("unknown access %q", word)
	}
	return access
}

func (s *story) number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

func (s *story) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return d
}

func (s *story) step(line string) []Effect {
	s.t.Helper()
	if s.session == nil {
		s.begin()
	}
	w := s.words(line)
	if w.verb == "wait" {
		s.now = s.now.Add(s.duration(w.bare))
		return nil
	}
	if w.verb == "pause" {
		s.session.SetPaused(true)
		return nil
	}
	if w.verb == "set-publish" { // changes the first rule
		s.rules[0].Publish = s.access(w.bare)
		return nil
	}
	if w.verb == "degraded" {
		s.degraded = w.bare
		if w.bare == "over" {
			s.degraded = ""
		}
		return nil
	}
	e := s.event(w)
	if e == nil {
		e = s.frame(line)
	}
	effects := s.session.Step(e, nil)
	for _, effect := range effects {
		switch effect := effect.(type) {
		case Acquire:
			s.want = effect.Selection
		case VerifyGrounds:
			s.verifying = effect
		case AskHookAgain:
			s.asking = effect
		}
	}
	return effects
}

func (s *story) begin() {
	session := New(NewSettings(s.config,
		func(channel string) (*Rule, bool) { return channelrule.Find(s.rules, "", channel) },
		func() string { return s.degraded }), Handshake{})
	s.session = &session
}

// frame returns a data frame that contains the commands in a script line.
func (s *story) frame(line string) Received {
	s.t.Helper()
	e := Received{Now: s.now, Bytes: s.number(s.words(line).or("bytes", "10"))}
	if line != "empty-frame" {
		for part := range strings.SplitSeq(line, " + ") {
			e.Messages = append(e.Messages, s.command(s.words(part)))
		}
	}
	return e
}

// words is a parsed script line of the form "verb#id bare key=value …".
type words struct {
	verb   string
	id     uint32
	bare   string
	values map[string]string
}

func (s *story) words(line string) words {
	fields := strings.Fields(line)
	w := words{values: make(map[string]string)}
	verb, id, numbered := strings.Cut(fields[0], "#")
	w.verb = verb
	if numbered {
		w.id = uint32(s.number(id))
	}
	for _, f := range fields[1:] {
		if key, value, ok := strings.Cut(f, "="); ok {
			w.values[key] = value
		} else {
			w.bare = f
		}
	}
	return w
}

func (w words) or(key, otherwise string) string {
	if v, ok := w.values[key]; ok {
		return v
	}
	return otherwise
}

func (w words) list(key string) []string {
	if v := w.values[key]; v != "" {
		return strings.Split(v, ",")
	}
	return nil
}

// filter parses the argument filter=tag:value.
func (w words) filter() []*clientv1.Condition {
	if tag, value, ok := strings.Cut(w.values["filter"], ":"); ok {
		return []*clientv1.Condition{{Tag: tag, Is: "in", Values: []string{value}}}
	}
	return nil
}

// tags parses the argument tags=tag:value.
func (w words) tags() map[string]string {
	if tag, value, ok := strings.Cut(w.values["tags"], ":"); ok {
		return map[string]string{tag: value}
	}
	return nil
}

// wants formats a Selection. It returns "" if the selection includes every publication.
func wants(w Selection) (text string) {
	if w.Latest {
		text = " latest"
	}
	if w.Filter != nil {
		text += " filter=" + strings.TrimSpace(w.Filter.Key())
	}
	return text
}

// err parses the argument error=503 or error=text.
func (w words) err() error {
	text, ok := w.values["error"]
	if !ok {
		return nil
	}
	code, err := strconv.Atoi(text)
	if err != nil {
		return fmt.Errorf("internal detail: %s", text)
	}
	return statusError(code)
}

// statusError is a StatusError that consists only of a code. Codes of 500 and above are
// temporary.
type statusError uint32

func (e statusError) Error() string                  { return "why" }
func (e statusError) Status() (uint32, string, bool) { return uint32(e), "why", e >= 500 }

// event returns the event that w describes, or nil if w is a client command.
func (s *story) event(w words) Event {
	switch w.verb {
	case "ping-frame":
		return PingFrame{Payload: []byte(w.bare), Now: s.now}
	case "pong-frame":
		return PongFrame{Now: s.now}
	case "verified", "verified-refresh":
		id := Identity{User: w.values["user"], Subscribe: w.list("subscribe"), Publish: w.list("publish")}
		if claims := w.values["claims"]; claims != "" {
			id.Claims = []byte(claims)
		}
		if life, ok := w.values["expires"]; ok {
			id.Expires = s.now.Add(s.duration(life))
		}
		_, id.ByApp = w.values["hook"]
		id.Channels, id.Issued = w.list("channels"), s.now.Add(-s.duration(w.or("age", "0s")))
		return Verified{
			ID:             w.id,
			Refresh:        w.verb == "verified-refresh",
			Identity:       id,
			Err:            w.err(),
			Now:            s.now,
			PreviousExpiry: s.timeIn(w, "previous"),
			Credential:     NewCredential(ConnectionToken, id, s.now),
			Withdrawals:    s.withdrawn,
		}
	case "grounds-verified":
		return GroundsVerified{Request: s.verifying, Decided: s.decision(w), Now: s.now}
	case "hook-answered":
		return HookAnswered{Request: s.asking, Err: w.err()}
	case "review-due":
		return ReviewDue{Now: s.now}
	case "opened":
		return Opened{
			ID:          w.id,
			Session:     w.bare,
			ResumeToken: w.or("resume_token", "rt"),
			Resumed:     w.values["resumed"] != "",
			Follows:     w.values["follows"] != "",
			ExpiresIn:   s.duration(w.or("expires", "0s")),
			Err:         w.err(),
		}
	case "decided":
		e := s.decision(w)
		e.Ticket = uint32(s.number(w.values["ticket"]))
		if data, ok := w.values["data"]; ok {
			e.Data = []byte(data)
		}
		return e
	case "acquired":
		return Acquired{
			Channel:   w.bare,
			Attempt:   uint32(s.number(w.values["attempt"])),
			Since:     s.position(w),
			Selection: s.want,
			Err:       w.err(),
		}
	case "join-failed":
		return JoinFailed{ID: w.id, Channel: w.bare, Attempt: uint32(s.number(w.values["attempt"])), Err: w.err()}
	case "move":
		return Move{
			Move: &clientv1.Move{Url: w.bare, WithinMs: uint32(s.number(w.or("within_ms", "1000"))), Reason: "drain"},
		}
	case "predecessors-done":
		return PredecessorsDone{}
	case "expired":
		return Disconnect{Code: cause.TokenExpired, KeepsWrites: true}
	case "unpause":
		s.session.SetPaused(false)
		return Unpaused{}
	case "fenced":
		return Fenced{}
	case "published":
		return Published{ID: w.id, Err: w.err()}
	case "history-read":
		return HistoryRead{ID: w.id, History: &clientv1.History{Channel: w.bare, Position: s.position(w)}, Err: w.err()}
	case "answered":
		return Responded{ID: w.id, Data: []byte(w.bare), More: w.values["more"] != "", Err: w.err()}
	case "admit":
		return ServerSubscribe{Ticket: w.id, Channel: w.bare}
	case "dismiss":
		s.withdrawn[w.bare] = s.now
		return ServerUnsubscribe{Ticket: w.id, Channel: w.bare}
	case "renew":
		e := ServerRefresh{Ticket: w.id, Now: s.now}
		if claims := w.values["claims"]; claims != "" {
			e.Claims = []byte(claims)
		}
		if life, ok := w.values["expires"]; ok {
			e.Expires = s.now.Add(s.duration(life))
		}
		return e
	case "disconnect":
		return Disconnect{Code: s.code(w.bare), RetryAfter: s.duration(w.or("retry", "0s")), URL: w.values["url"]}
	case "socket-closed":
		return SocketClosed{Code: s.code(w.bare)}
	}
	return nil
}

// decision parses the arguments by=token|hook|grant, expires=60s and error=503.
func (s *story) decision(w words) Decided {
	by := w.values["by"]
	return Decided{ByToken: by == "token", ByHook: by == "hook", ByGrant: by == "grant", Expires: s.timeIn(w, "expires"), Err: w.err()}
}

// timeIn returns the time after the duration in an argument, or the zero time.
func (s *story) timeIn(w words, key string) time.Time {
	if text, ok := w.values[key]; ok {
		return s.now.Add(s.duration(text))
	}
	return time.Time{}
}

func (s *story) code(name string) cause.Code {
	for _, row := range cause.All() {
		if row.Name == name {
			return row.Code
		}
	}
	s.t.Fatalf("unknown cause %q", name)
	return 0
}

func (s *story) command(w words) *clientv1.ClientMessage {
	m := &clientv1.ClientMessage{Id: w.id}
	switch data := []byte(w.values["data"]); w.verb {
	case "connect":
		m.Body = &clientv1.ClientMessage_Connect{
			Connect: &clientv1.Connect{Token: w.values["token"], ResumeToken: w.values["resume"],
				ClientName:    strings.ReplaceAll(w.values["name"], "^[", "\x1b"),
				ClientVersion: strings.ReplaceAll(w.values["version"], "<-", "\u202e")},
		}
	case "subscribe":
		m.Body = &clientv1.ClientMessage_Subscribe{
			Subscribe: &clientv1.Subscribe{
				Channel: w.bare,
				Since:   s.position(w),
				Recover: w.values["recover"],
				Filter:  w.filter(),
				Grant:   w.values["grant"],
				Token:   w.values["token"],
				Access:  w.values["access"] == "true",
			},
		}
	case "unsubscribe":
		m.Body = &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: w.bare}}
	case "publish":
		m.Body = &clientv1.ClientMessage_Publish{
			Publish: &clientv1.Publish{Channel: w.bare, Data: data, Tags: w.tags()},
		}
	case "history":
		m.Body = &clientv1.ClientMessage_History{History: &clientv1.GetHistory{Channel: w.bare, Since: s.position(w),
			Limit: uint32(s.number(w.or("limit", "0"))), Newest: w.values["newest"] != "", Filter: w.filter()}}
	case "rpc":
		m.Body = &clientv1.ClientMessage_Rpc{
			Rpc: &clientv1.Rpc{Method: w.bare, Data: data, Stream: uint32(s.number(w.or("stream", "0")))},
		}
	case "stream":
		m.Body = &clientv1.ClientMessage_Stream{
			Stream: &clientv1.Stream{Messages: uint32(s.number(w.or("messages", "0"))), End: w.bare == "end"},
		}
	case "refresh":
		m.Body = &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: w.values["token"], Channel: w.bare}}
	case "ping":
		m.Body = &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}
	case "unknown":
	default:
		s.t.Fatalf("unknown line: > %s", w.verb)
	}
	return m
}

// since formats a position as " since=epoch/seq".
func since(p *clientv1.Position) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf(" since=%s/%d", p.Incarnation, p.Seq)
}

// position parses the argument since=epoch/seq.
func (s *story) position(w words) *clientv1.Position {
	text, ok := w.values["since"]
	if !ok {
		return nil
	}
	epoch, seq, _ := strings.Cut(text, "/")
	return &clientv1.Position{Incarnation: epoch, Seq: uint64(s.number(seq))}
}

// describe formats an effect as one line. It handles every effect type.
func describe(effect Effect, now time.Time) string {
	expires := func(t time.Time) string {
		if t.IsZero() {
			return "never"
		}
		return t.Sub(now).String()
	}
	switch e := effect.(type) {
	case Reply:
		return "reply " + string(codec.AppendServer(nil, codec.JSON, e.Message))
	case Pong:
		return fmt.Sprintf("pong %s", e.Payload)
	case Authenticate:
		what := "authenticate"
		if e.Refresh {
			what += "-refresh"
		}
		return fmt.Sprintf("%s#%d token=%s", what, e.ID, e.Token)
	case Open:
		return fmt.Sprintf("open#%d user=%s resume=%s name=%s expires=%s",
			e.ID, e.User, e.ResumeToken, e.ClientName, expires(e.Expires))
	case SetExpiry:
		return "set-expiry expires=" + expires(e.Expires)
	case RequestDecision:
		what := "publish"
		if e.Subscribe {
			what = "subscribe"
		}
		grant := ""
		if e.Grant != "" {
			grant = fmt.Sprintf(" grant=%s only=%v", e.Grant, e.GrantOnly)
		}
		return fmt.Sprintf("ask ticket=%d %s %s user=%s claims=%s data=%s%s",
			e.Ticket, what, e.Channel, e.User, e.Claims, e.Data, grant)
	case Acquire:
		return fmt.Sprintf("acquire %s attempt=%d%s%s", e.Channel, e.Attempt, since(e.Since), wants(e.Selection))
	case VerifyGrounds:
		return fmt.Sprintf("verify-grounds#%d %s token=%s grant=%s silent=%v", e.ID, e.Channel, e.Token, e.Grant, e.IsSilent)
	case AskHookAgain:
		return fmt.Sprintf("ask-again %s claims=%s final=%v", e.Channel, e.Claims, e.IsFinal)
	case ScheduleReview:
		return "schedule-review in=" + expires(e.At)
	case Release:
		return "release " + e.Channel
	case Join:
		admitted := ""
		if e.ByServer {
			admitted = " admitted"
		}
		if !e.Expires.IsZero() {
			admitted += " expires=" + expires(e.Expires)
		}
		return fmt.Sprintf("join#%d %s attempt=%d%s%s%s",
			e.ID, e.Channel, e.Attempt, since(e.Since), wants(e.Selection), admitted)
	case Leave:
		why := ""
		if e.Quiet {
			why = " quiet"
		}
		if e.Error != nil {
			why = " error=" + e.Error.Message
		}
		return fmt.Sprintf("leave#%d %s%s", e.ID, e.Channel, why)
	case ChangeDone:
		if e.Err != nil {
			return fmt.Sprintf("settled#%d error=%v", e.Ticket, e.Err)
		}
		return fmt.Sprintf("settled#%d", e.Ticket)
	case Publish:
		to := map[channelrule.Target]string{ToApp: "app", ToChannel: "channel"}[e.Destination]
		from := ""
		if e.From != nil {
			from = fmt.Sprintf(" from=%s%s", e.From.User, e.From.Claims)
		}
		if len(e.Tags) > 0 {
			from += " tags=" + string(tags.Append(nil, e.Tags))
		}
		return fmt.Sprintf("publish#%d %s to=%s%s data=%s", e.ID, e.Channel, to, from, e.Data)
	case EnterPresence:
		if len(e.Data) > 0 {
			return fmt.Sprintf("enter-presence %s claims=%s data=%s", e.Channel, e.Claims, e.Data)
		}
		return fmt.Sprintf("enter-presence %s claims=%s", e.Channel, e.Claims)
	case ConfirmMember:
		return fmt.Sprintf("confirm-member#%d %s data=%s", e.ID, e.Channel, e.Data)
	case LeavePresence:
		return "leave-presence " + e.Channel
	case ReadHistory:
		return fmt.Sprintf("read-history#%d %s limit=%d newest=%v%s",
			e.ID, e.Query.Channel, e.Query.Limit, e.Query.Newest, since(e.Query.Since))
	case LargeReply:
		return "large-reply " + string(codec.AppendServer(nil, codec.JSON, e.Message))
	case Request:
		stream := ""
		if e.Stream > 0 {
			stream = fmt.Sprintf(" stream=%d", e.Stream)
		}
		return fmt.Sprintf("request#%d %s data=%s%s", e.ID, e.Method, e.Data, stream)
	case ControlStream:
		return fmt.Sprintf("steer#%d messages=%d end=%v", e.ID, e.Messages, e.End)
	case Close:
		return strings.TrimRight(fmt.Sprintf("close %s retry=%v %s", e.Code, e.RetryAfter, e.URL), " ")
	case AwaitPredecessors:
		return "await-predecessors"
	case AwaitMove:
		return fmt.Sprintf("await-move within=%v %s", e.Within, e.URL)
	case Ended:
		return fmt.Sprintf("ended %s holding=%s", e.Code, strings.Join(e.Channels, ","))
	}
	return fmt.Sprintf("?? %#v", effect)
}
