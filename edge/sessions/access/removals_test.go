package access

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors"
	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

func newRemovalLists(dir string, isCurrent bool) *Lists {
	return New(Deps{
		DataDir:   dir,
		Grants:    NewGrants(plainSealer{}, time.Minute, dir),
		Logger:    slog.New(slog.DiscardHandler),
		IsCurrent: func() bool { return isCurrent },
	})
}

// storeEnd stores a removal that a node with the given clock has just made.
func storeEnd(a *Lists, user string, clock time.Time, except ...string) *clusterv1.Block {
	r := &clusterv1.Removal{Action: clusterv1.Removal_ACTION_END, LocalMs: clock.UnixMilli(), Except: except}
	b := a.NewRemoval("demo", user, "", r)
	convertTimes([]*clusterv1.Block{b}, clock.UnixMilli(), time.Now())
	a.Grants.removals.merge([]*clusterv1.Block{b}, time.Now())
	return b
}

func tokenOf(user, session string, issued time.Time) ports.ResumeState {
	return ports.ResumeState{Tenant: "demo", User: user, Session: session, Issued: issued}
}

func isAccepted(a *Lists, s ports.ResumeState) bool {
	_, err := a.Grants.Guard(fixedResumer(s)).Open("")
	return err == nil
}

// TestReleasedRemovals verifies that the file that release 0.6.0 has written loads completely, and is written
// back with the same lines.
func TestReleasedRemovals(t *testing.T) {
	const writtenMs = 1799084372786
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/release")))
	l := newRemovalLists(dir, true).Grants.removals
	must(t, l.load(time.UnixMilli(writtenMs)))
	want := []*clusterv1.Removal{
		{CloseCode: 4501, RawCloseCode: 4403, CloseReason: "Forbidden"},
		{Action: clusterv1.Removal_ACTION_END, Except: []string{"uLkGJvU1qTzqY5kVt0mFDg"}},
		{Action: clusterv1.Removal_ACTION_KICK_MEMBERS},
		{Action: clusterv1.Removal_ACTION_RECONNECT},
		{Action: clusterv1.Removal_ACTION_UNSUBSCRIBE, Channel: "room.1", ChecksUser: true},
	}
	blocks, _ := l.page("")
	for _, r := range want {
		r.LocalMs = writtenMs
		if !slices.ContainsFunc(blocks, func(b *clusterv1.Block) bool { return proto.Equal(b.GetRemoval(), r) }) {
			t.Errorf("got the entries %v, want one with the removal %v", blocks, r)
		}
	}

	readLines := func(dir string) []string {
		text, err := os.ReadFile(filepath.Join(dir, removalsFile))
		must(t, err)
		return slices.Sorted(strings.Lines(string(text)))
	}
	l.file.broken = true // forces a rewrite
	must(t, l.save())
	if got, want := readLines(dir), readLines("testdata/release"); !slices.Equal(got, want) {
		t.Errorf("got the lines %q, want %q", got, want)
	}
}

func TestRemovalRejectsOnlyEarlierTokens(t *testing.T) {
	for _, skew := range []time.Duration{-4 * time.Second, 0, 4 * time.Second} {
		dir, now := t.TempDir(), time.Now()
		a := newRemovalLists(dir, true)
		stored := storeEnd(a, "ann", now.Add(skew), "kept")
		if at := stored.Removal.LocalMs; at < now.UnixMilli() || at > time.Now().UnixMilli() {
			t.Errorf("skew %v: got the local time %d, want about %d", skew, at, now.UnixMilli())
		}
		a.Save()
		digest := a.Grants.removals.digest()
		a = newRemovalLists(dir, true)
		a.Load()
		if !slices.Equal(digest, a.Grants.removals.digest()) {
			t.Errorf("skew %v: the list differs after a restart", skew)
		}
		later := tokenOf("ann", "later", now)
		later.Issued = a.Grants.issueTimeOf(later)
		for s, want := range map[ports.ResumeState]bool{
			tokenOf("ann", "old", now):  false,
			tokenOf("ann", "kept", now): true,
			tokenOf("bob", "bobs", now): true,
			later:                       true,
		} {
			if got := isAccepted(a, s); got != want {
				t.Errorf("skew %v: session %s resumes: %v, want %v", skew, s.Session, got, want)
			}
		}
		storeEnd(a, "ann", time.Now(), "kept")
		if isAccepted(a, later) {
			t.Errorf("skew %v: a second removal from another node has no effect", skew)
		}
	}
}

func TestOnlyAnUninformedClientIsToldOfItsRemoval(t *testing.T) {
	a, now := newRemovalLists(t.TempDir(), true), time.Now()
	storeEnd(a, "ann", now)
	a.Grants.kicked.merge([]*clusterv1.Block{newKick("demo", "closed", now.UnixMilli())}, now)
	stale := tokenOf("ann", "stale", now)
	stale.Stale = true
	for s, want := range map[ports.ResumeState]bool{tokenOf("ann", "away", now): true, tokenOf("ann", "closed", now): false, stale: false} {
		_, err := a.Grants.Guard(fixedResumer(s)).Open("")
		if _, got := errors.AsType[*ports.EndedError](err); got != want || err == nil {
			t.Errorf("session %s: got %v, want a refusal that tells the client: %v", s.Session, err, want)
		}
	}
}

func TestRemovalsAreBounded(t *testing.T) {
	a, now := newRemovalLists(t.TempDir(), true), time.Now()
	g := a.Grants
	g.removals.perTenant = 20
	for i := range 100 {
		storeEnd(a, fmt.Sprint(i), now.Add(time.Duration(i-200)*time.Second))
	}
	if size := a.Stats().Removals; size > 20 || !isAccepted(a, tokenOf("0", "new", now)) {
		t.Errorf("the list has %d entries, or rejects a later login", size)
	}
	if resumes(g, "demo", "old", now.Add(-time.Hour)) {
		t.Error("a session whose removal was replaced resumes without a confirmation")
	}
	page, _ := g.removals.page("")
	other := newRemovalLists(t.TempDir(), false).Grants
	for absence, want := range map[time.Duration]bool{time.Hour: true, time.Minute: false} {
		if got := other.findMissedCutoffs(page, now.Add(-absence))["demo"]; got != want {
			t.Errorf("the clients of a node that was absent for %v reconnect: %v, want %v", absence, got, want)
		}
	}
	g.expireRemovals(now.Add(MaxAbsence + g.activeFor()))
	if size := a.Stats().Removals; size != 0 {
		t.Errorf("%d entries have not expired", size)
	}
}

func TestMissedOverflowClearsCachedApprovals(t *testing.T) {
	full, now := newRemovalLists(t.TempDir(), true), time.Now()
	full.Grants.removals.perTenant = 20
	for i := range 30 {
		storeEnd(full, fmt.Sprint(i), now.Add(time.Duration(i-60)*time.Second))
	}
	returning, isCleared := newRemovalLists(t.TempDir(), false), false
	returning.System = new(actors.System) // has no connections
	returning.BehindSince = func() time.Time { return now.Add(-time.Hour) }
	returning.ClearDecisions = func(tenant, user, session string) { isCleared = tenant == "demo" && user+session == "" }
	page, _ := full.Grants.removals.page("")
	page = slices.DeleteFunc(page, func(b *clusterv1.Block) bool { return b.GetUser() != "" })
	returning.applyMissedRemovals(t.Context(), page)
	if !isCleared {
		t.Error("a user whose removal was replaced can reconnect with a cached approval")
	}
}
