package admin

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strconv"
	"sync"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/proto/support/conditions"
)

// auditLog records which actor changed what: lines of the log, and of a file if there
// is one. A change has two: begin, before it is tried, and end, with its outcome;
// without the first nothing is changed. A request that is not admitted has one,
// refused.
type auditLog struct {
	// Immutable after openAudit.
	path  string
	limit int64 // bytes of the file; see rotate
	log   *slog.Logger
	again *conditions.Log // of log: for lines that may come without end
	now   func() time.Time

	mu         sync.Mutex // guards the rest; held for one write to the file
	file       *os.File
	second     window // refused lines
	hour       window // refused lines
	suppressed int    // refused lines that were not written since the last one
}

// maxRefusals is how many refused requests are written in one second, and
// maxHourRefusals in one hour: they cost their sender nothing, and must neither fill
// the disk nor push the changes out of the files that are kept. The rest is
// counted in the next line.
const (
	maxRefusals     = 20
	maxHourRefusals = 1000
)

// window counts lines in one second or hour.
type window struct {
	number int64
	lines  int
}

// at is the window with this number, which begins empty.
func (w window) at(number int64) window {
	if w.number == number {
		return w
	}
	return window{number: number}
}

// auditLine is one line. Its fields keep their names, as programs of operators
// read them.
type auditLine struct {
	Time           time.Time `json:"time"`
	Event          string    `json:"event"` // begin, end or refused
	Request        string    `json:"request"`
	Node           string    `json:"node"`
	Actor          string    `json:"actor"`
	Role           string    `json:"role"`
	Remote         string    `json:"remote"`
	Via            string    `json:"via,omitempty"`    // node that forwarded it
	Client         string    `json:"client,omitempty"` // that node's caller, as it names it
	Action         string    `json:"action"`
	Method         string    `json:"method"`
	Path           string    `json:"path"`
	Query          string    `json:"query,omitempty"`
	IdempotencyKey string    `json:"idempotency_key,omitempty"`
	IfMatch        string    `json:"if_match,omitempty"`
	Input          any       `json:"input,omitempty"`        // what was asked for, without secrets
	ForwardedTo    string    `json:"forwarded_to,omitempty"` // the node whose audit log has the rest
	Outcome        string    `json:"outcome,omitempty"`
	ModifyIndex    uint64    `json:"modify_index,omitempty"`
	Reason         string    `json:"reason,omitempty"` // of a failure
	Message        string    `json:"message,omitempty"`
	Suppressed     int       `json:"suppressed,omitempty"`
}

// openAudit opens the file for appending; path "" has none.
func openAudit(path string, limit int64, deps Deps) (*auditLog, error) {
	again, _ := conditions.Of(deps.Conditions, deps.Logger) // its events need no end
	a := &auditLog{path: path, limit: limit, log: deps.Logger, again: again, now: deps.Now}
	if path == "" {
		return a, nil
	}
	if err := a.reopen(); err != nil {
		return nil, fmt.Errorf("admin: audit file: %w", err)
	}
	return a, nil
}

// reopen follows a file that log rotation has moved away. The caller holds mu, or is
// alone with a.
func (a *auditLog) reopen() error {
	if a.file != nil {
		ours, err := a.file.Stat()
		if now, there := os.Stat(a.path); err == nil && there == nil && os.SameFile(ours, now) {
			return nil
		}
		_ = a.file.Close() // replaced; what was written is written
		a.file = nil
	}
	file, err := os.OpenFile(a.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	a.file = file
	return nil
}

func (a *auditLog) close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.file == nil {
		return nil
	}
	err := a.file.Close()
	a.file = nil
	return err
}

// begin writes that a change will be tried.
func (a *auditLog) begin(c *call) error { return a.write(a.line(c, "begin")) }

// end writes what became of it. The log has it when the file has not.
func (a *auditLog) end(c *call, fail *api.Error) {
	line := a.line(c, "end")
	line.ForwardedTo, line.Outcome = c.sentTo, "done"
	if fail == nil || c.actor.Role > access.None { // a token for joins is none for pages of text
		line.Input = redact(c.detail)
	}
	if c.result != nil {
		line.Outcome, line.ModifyIndex = c.result.Outcome, c.result.ModifyIndex
	}
	if fail != nil {
		line.Outcome, line.Reason, line.Message = "failed", string(fail.Reason), fail.Message
	}
	if line.Reason == string(api.ReasonUnauthorized) {
		a.warnRefused(line)
	} else {
		a.log.Info("admin change", "request", line.Request, "actor", line.Actor, "role", line.Role,
			"remote", line.Remote, "action", line.Action, "path", line.Path, "outcome", line.Outcome, "reason", line.Reason,
			"modify_index", line.ModifyIndex, "forwarded_to", line.ForwardedTo)
	}
	if err := a.write(line); err != nil {
		a.again.Error("audit file cannot be written", conditions.Detail("request", line.Request), "err", err)
	}
}

// refused writes that a request was not admitted.
func (a *auditLog) refused(c *call, fail *api.Error) {
	if fail.Code != 401 && fail.Code != 403 {
		return // a mistake, not an intrusion
	}
	write, suppressed := a.admitRefusal()
	if !write {
		return
	}
	line := a.line(c, "refused")
	line.Reason, line.Message, line.Suppressed = string(fail.Reason), fail.Message, suppressed
	a.warnRefused(line)
	if err := a.write(line); err != nil {
		a.again.Error("audit file cannot be written", conditions.Detail("request", line.Request), "err", err)
	}
}

// warnRefused logs refused callers, each once: a node with a bad join token asks
// for as long as it runs.
func (a *auditLog) warnRefused(line auditLine) {
	host, _, _ := net.SplitHostPort(line.Remote)
	a.again.Event(slog.LevelWarn, "admin: "+host+" "+line.Action+" "+line.Reason, "admin request refused", conditions.Detail("request", line.Request),
		"actor", line.Actor, "remote", line.Remote, "action", line.Action, "reason", line.Reason, conditions.Detail("suppressed", strconv.Itoa(line.Suppressed)))
}

// admitRefusal spends one of this second's refused lines.
func (a *auditLog) admitRefusal() (write bool, suppressed int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now().Unix()
	a.second, a.hour = a.second.at(now), a.hour.at(now/3600)
	if a.second.lines >= maxRefusals || a.hour.lines >= maxHourRefusals {
		a.suppressed++
		return false, 0
	}
	a.second.lines++
	a.hour.lines++
	suppressed, a.suppressed = a.suppressed, 0
	return true, suppressed
}

func (a *auditLog) line(c *call, event string) auditLine {
	h := c.r.Header
	return auditLine{
		Time: a.now().UTC(), Event: event, Request: c.id, Node: c.s.cfg.NodeID,
		Actor: c.actor.Name, Role: c.actor.Role.String(), Remote: c.r.RemoteAddr,
		Via: access.Clip(firstOf(c.actor.Via, h.Get(headerVia))), Client: access.Clip(h.Get(headerClient)),
		Action: c.op.id, Method: c.r.Method, Path: access.Clip(c.r.URL.Path), Query: access.Clip(hideSecrets(c.r.URL.RawQuery)),
		IdempotencyKey: access.Clip(h.Get("Idempotency-Key")), IfMatch: access.Clip(h.Get("If-Match")),
	}
}

// secretParameter matches query parameters that look like a secret. hawser reads
// none of them; a token belongs into the header Authorization.
var secretParameter = regexp.MustCompile(`(?i)([^&=]*(?:token|secret|pass|key|auth)[^&=]*)=[^&]*`)

// hideSecrets is a query without what may be a secret.
func hideSecrets(query string) string { return secretParameter.ReplaceAllString(query, "$1=xxxxx") }

func firstOf(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

// write appends a line to the file in one call, so that lines of two
// processes do not mix (write(2) with O_APPEND).
func (a *auditLog) write(line auditLine) error {
	if a.path == "" {
		return nil
	}
	text, err := json.Marshal(line)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.reopen(); err != nil {
		return err
	}
	if err := a.rotate(); err != nil {
		return err
	}
	_, err = a.file.Write(append(text, '\n'))
	return err
}

// redact takes secrets out of what was asked for.
func redact(input any) any {
	if join, ok := input.(*api.Join); ok {
		copied := *join
		copied.Token = tokenID(join.Token)
		return copied
	}
	return input
}
