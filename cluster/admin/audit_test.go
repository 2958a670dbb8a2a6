package admin_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

type auditLine struct {
	Event, Request, Node, Actor, Role, Via, Action, Path, Outcome, Reason string
	IdempotencyKey                                                        string `json:"idempotency_key"`
	ForwardedTo                                                           string `json:"forwarded_to"`
	ModifyIndex                                                           uint64 `json:"modify_index"`
	Suppressed                                                            int
	Message                                                               string
	Input                                                                 json.RawMessage
}

func readAudit(t *testing.T, path string) (lines []auditLine, text string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range bytes.Split(bytes.TrimSpace(raw), []byte("\n")) {
		var l auditLine
		if err := json.Unmarshal(line, &l); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		lines = append(lines, l)
	}
	return lines, string(raw)
}

// auditTo gives each node its own audit file in dir.
func auditTo(dir string) func(*admin.Config, *admin.Deps) {
	return func(c *admin.Config, d *admin.Deps) {
		withTokens(c, d)
		c.AuditFile = filepath.Join(dir, c.NodeID+".jsonl")
	}
}

func TestAudit(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, auditTo(dir), "n1", "n2")
	into[api.Outcome](t, g.ask("n2", "PUT", "/v1/nodes/n2/weight", api.SetWeight{Weight: weight(50)},
		append(bearer("operator"), "Idempotency-Key", "k1")...))
	wantReason(t, g.ask("n1", "PUT", "/v1/nodes/n9/weight", api.SetWeight{Weight: weight(50)}, bearer("operator")...),
		api.ReasonNotFound)
	g.ask("n1", "GET", "/v1/nodes", nil, bearer("viewer")...) // reads are not audited
	leader, _ := readAudit(t, filepath.Join(dir, "n1.jsonl"))
	follower, _ := readAudit(t, filepath.Join(dir, "n2.jsonl"))
	if len(leader) != 4 || len(follower) != 2 {
		t.Fatalf("got %d and %d lines, want 4 and 2", len(leader), len(follower))
	}
	begin, end := leader[0], leader[1]
	if begin.Event != "begin" || begin.Actor != "the-operator" || begin.Role != "operator" || begin.Via != "n2" ||
		begin.Action != "setWeight" || begin.IdempotencyKey != "k1" {
		t.Errorf("begin: got %+v", begin)
	}
	if end.Event != "end" || end.Outcome != "ok" || end.ModifyIndex == 0 || string(end.Input) != `{"weight":50}` {
		t.Errorf("end: got %+v", end)
	}
	if follower[1].ForwardedTo != "n1" || follower[1].Request != end.Request {
		t.Errorf("forwarded: got %+v, want the same request, sent to n1", follower[1])
	}
	if leader[3].Outcome != "failed" || leader[3].Reason != "not_found" {
		t.Errorf("failed: got %+v", leader[3])
	}
}

// TestAuditForwarded verifies that the forwarding node records the same outcome as the
// leader when the leader rejects a change.
func TestAuditForwarded(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, auditTo(dir), "n1", "n2")
	e := wantReason(t,
		g.ask("n2", "PUT", "/v1/nodes/n9/weight", api.SetWeight{Weight: weight(50)}, bearer("operator")...),
		api.ReasonNotFound)
	lines, _ := readAudit(t, filepath.Join(dir, "n2.jsonl"))
	end := lines[len(lines)-1]
	if end.Outcome != "failed" || end.Reason != "not_found" || end.Message != e.Message || end.ForwardedTo != "n1" {
		t.Errorf("got %+v, want what n1 refused: %s", end, e.Message)
	}
}

func TestAuditHasNoSecrets(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, auditTo(dir), "n1")
	created := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", nil, bearer("admin")...))
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2"), Token: created.Secret}))
	wantReason(t, g.ask("n1", "POST", "/v1/freeze", nil, bearer("stolen-secret")...), api.ReasonUnauthorized)
	lines, text := readAudit(t, filepath.Join(dir, "n1.jsonl"))
	for _, secret := range []string{created.Secret[len("hwj_")+len(created.Token.ID)+1:], "stolen-secret", `"Bearer`} {
		if strings.Contains(text, secret) {
			t.Errorf("the audit file has %q: %s", secret, text)
		}
	}
	if last := lines[len(lines)-1]; last.Event != "refused" || last.Reason != "unauthorized" {
		t.Errorf("got %+v, want the refused request", last)
	}
	if joined := lines[len(lines)-2]; joined.Actor != "join:"+created.Token.ID {
		t.Errorf("got actor %q, want the join token's id", joined.Actor)
	}
}

// TestAuditRefusals verifies that rejected requests cannot fill the disk.
func TestAuditRefusals(t *testing.T) {
	dir := t.TempDir()
	var now atomic.Int64
	g := newRig(t, func(c *admin.Config, d *admin.Deps) {
		auditTo(dir)(c, d)
		d.Now = func() time.Time { return time.Unix(1_000_000+now.Load(), 0) }
	}, "n1")
	for range 50 {
		g.ask("n1", "POST", "/v1/freeze", nil)
	}
	now.Add(1)
	g.ask("n1", "POST", "/v1/freeze", nil)
	lines, _ := readAudit(t, filepath.Join(dir, "n1.jsonl"))
	if len(lines) != 21 || lines[20].Suppressed != 30 {
		t.Errorf("got %d lines, the last %+v; want 20 of the first second, and one that counts the other 30",
			len(lines), lines[len(lines)-1])
	}
}

// TestStrangersAtOnce verifies that an operator can still add a node while unauthenticated
// callers occupy all join slots.
func TestStrangersAtOnce(t *testing.T) {
	g := newRig(t, withTokens, "n1")
	defer g.servers["n1"].FillJoins(t)()
	wantReason(t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2")}), api.ReasonTooManyRequests)
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", api.Join{Node: joinNode("n2")}, bearer("operator")...))
}

// TestAuditFull verifies that a full audit file is rotated and that a limited number of old
// files are kept.
func TestAuditFull(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, func(c *admin.Config, d *admin.Deps) {
		auditTo(dir)(c, d)
		c.MaxAuditBytes = 1 << 10
	}, "n1")
	for range 20 {
		into[api.Outcome](t, g.ask("n1", "POST", "/v1/freeze", nil, bearer("admin")...))
	}
	files, err := filepath.Glob(filepath.Join(dir, "n1.jsonl*"))
	if err != nil || len(files) != 5 {
		t.Fatalf("got %v, %v, want the file and four old ones", files, err)
	}
	for _, file := range files {
		if lines, text := readAudit(t, file); len(text) > 2<<10 || lines[0].Action != "freeze" {
			t.Errorf("%s: got %d bytes, %+v", file, len(text), lines)
		}
	}
}

func TestAuditRotated(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, auditTo(dir), "n1")
	path := filepath.Join(dir, "n1.jsonl")
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/freeze", nil, bearer("admin")...))
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/unfreeze", nil, bearer("admin")...))
	if lines, _ := readAudit(t, path); len(lines) != 2 || lines[0].Action != "unfreeze" {
		t.Errorf("got %+v in the new file", lines)
	}
}

// TestAuditFailed verifies that a change is rejected if it cannot be written to the audit
// file.
func TestAuditFailed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "gone")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	g := newRig(t, auditTo(dir), "n1")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	refused := wantReason(t, g.ask("n1", "POST", "/v1/freeze", nil, bearer("admin")...), api.ReasonAuditFailed)
	if !strings.Contains(refused.Message, "n1.jsonl") || !strings.Contains(refused.Message, "admin.audit_file") {
		t.Errorf("got %q, want the file and what to do", refused.Message)
	}
	if g.cluster.View().State.GetFrozen() {
		t.Error("it was changed all the same")
	}
	if a := g.ask("n1", "GET", "/v1/nodes", nil, bearer("admin")...); a.status != 200 {
		t.Errorf("a read: got %d, want 200", a.status)
	}
}
