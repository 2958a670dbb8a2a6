package access

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

// plainSealer issues unsigned grants that consist only of the since value.
type plainSealer struct{}

func (plainSealer) Grant(_, _, _ string, since int64) string { return fmt.Sprint(since) }

func (plainSealer) VerifyGrant(_, _, _, grant string) (int64, bool) {
	since, err := strconv.ParseInt(grant, 10, 64)
	return since, err == nil
}

// fixedResumer returns the same state for every token.
type fixedResumer ports.ResumeState

func (fixedResumer) Issue(ports.ResumeState) string           { return "" }
func (r fixedResumer) Open(string) (ports.ResumeState, error) { return ports.ResumeState(r), nil }

// resumes reports whether a session could be resumed even if no node had a record of it.
func resumes(g *Grants, tenant, session string, issued time.Time) bool {
	s, err := g.Guard(fixedResumer{Tenant: tenant, Session: session, Issued: issued}).Open("")
	return err == nil && (!s.Stale || s.CheckIssuer && !s.MustConfirm)
}

func given(tenant, user string) ports.GrantScope {
	return ports.GrantScope{Tenant: tenant, User: user, Session: "of-" + user, Channel: "board"}
}

// newSmallGrants loads a Grants from dir. Each list is limited to 100 entries per tenant
// and 250 entries in total.
func newSmallGrants(t *testing.T, dir string, now time.Time) *Grants {
	g := NewGrants(plainSealer{}, time.Minute, dir)
	for _, l := range []*revocationList{g.revoked, g.kicked} {
		l.perTenant, l.capacity = 100, 250
		must(t, l.load(now))
	}
	return g
}

func revoke(g *Grants, tenant, user string, now time.Time) {
	g.revoked.merge(g.newRevocations(&clusterv1.ChangeAsk{Tenant: tenant, User: user, Unsubscribe: []string{"board"}}, now), now)
}

// TestRevocationsSurviveOverflow verifies that a revoked grant never becomes valid again,
// no matter which tenants overflow the list. It checks the same node, a restarted node, and
// a node that copies the list.
func TestRevocationsSurviveOverflow(t *testing.T) {
	for _, tenants := range []int{1, 4, 500} {
		now, dir, random := time.Now(), t.TempDir(), rand.New(rand.NewPCG(uint64(tenants), 0))
		g, other := newSmallGrants(t, dir, now), newSmallGrants(t, t.TempDir(), now)
		revoked := make(map[ports.GrantScope]string)
		for i := range 1500 {
			s := given(fmt.Sprint("t", random.IntN(tenants)), fmt.Sprint("u", random.IntN(400)))
			if revoked[s] = g.Grant(s); !g.IsGranted(s, revoked[s]) {
				t.Fatalf("%d tenants: a new grant is rejected", tenants)
			}
			if revoke(g, s.Tenant, s.User, now); g.revoked.size > 250 {
				t.Fatalf("%d tenants: the list has %d entries", tenants, g.revoked.size)
			}
			if i%300 == 0 {
				must(t, g.revoked.save())
				copyPages(t, &g.revoked.blockList, func(blocks []*clusterv1.Block) { other.revoked.merge(blocks, now) })
			}
		}
		must(t, g.revoked.save())
		copyPages(t, &g.revoked.blockList, func(blocks []*clusterv1.Block) { other.revoked.merge(blocks, now) })
		for name, node := range map[string]*Grants{"the same node": g, "a restarted node": newSmallGrants(t, dir, now), "another node": other} {
			for s, grant := range revoked {
				if node.IsGranted(s, grant) {
					t.Fatalf("%d tenants: %s accepts the revoked grant of %+v", tenants, name, s)
				}
			}
		}
		if _, overflowed := g.revoked.entryCounts(); overflowed == 0 || g.revoked.takeOverflow(now) == "" {
			t.Errorf("%d tenants: the overflow was not reported", tenants)
		}
		if tenants == 1 && !bytes.Equal(g.revoked.digest(), other.revoked.digest()) {
			t.Error("the lists of two nodes did not converge")
		}
	}
}

// TestOverflowSparesOtherTenants verifies that a tenant's grants and tokens stay valid
// while other tenants fill the list.
func TestOverflowSparesOtherTenants(t *testing.T) {
	now := time.Now()
	g := newSmallGrants(t, t.TempDir(), now)
	ann, eve := given("demo", "ann"), given("demo", "eve")
	valid, revoked := g.Grant(ann), g.Grant(eve)
	revoke(g, "demo", "eve", now)
	for i := range 2000 {
		tenant := fmt.Sprint("t", i%5)
		revoke(g, tenant, fmt.Sprint(i), now)
		g.kicked.merge([]*clusterv1.Block{newKick(tenant, fmt.Sprint(i), now.UnixMilli()+int64(i))}, now)
	}
	if !g.IsGranted(ann, valid) || g.IsGranted(eve, revoked) || !resumes(g, "demo", ann.Session, now.Add(-time.Hour)) {
		t.Error("want ann to keep her grant and her session, and eve's grant to be rejected")
	}
}

// TestOldSessionCannotOutliveRevocation verifies that an old revocation stays in effect,
// which matters because a restarted node accepts resume tokens of any age. Once a cutoff
// replaces the revocation, the session's token is rejected instead. Valid grants are not
// affected.
func TestOldSessionCannotOutliveRevocation(t *testing.T) {
	now, dir := time.Now(), t.TempDir()
	past := now.Add(-time.Hour)
	g := newSmallGrants(t, dir, past)
	ann, eve := given("demo", "ann"), given("demo", "eve")
	valid, revoked := g.Grant(ann), g.Grant(eve)
	revoke(g, "demo", "eve", past)
	must(t, g.revoked.save())
	if g = newSmallGrants(t, dir, now); g.IsGranted(eve, revoked) {
		t.Error("the revoked grant is valid after a restart an hour later")
	}
	for i := range 150 {
		revoke(g, "demo", fmt.Sprint(i), past.Add(time.Duration(i)*time.Second))
		if i == 90 {
			past = now.Add(-10 * time.Minute)
		}
	}
	if resumes(g, "demo", eve.Session, now.Add(-time.Hour)) {
		t.Error("the session can be resumed although its revocation was replaced")
	}
	if s, err := g.Guard(fixedResumer{Tenant: "demo", Session: ann.Session, Issued: now.Add(-time.Hour)}).Open(""); err != nil || !s.CheckIssuer {
		t.Errorf("got %+v, %v, want the issuing node to be asked about an old session", s, err)
	}
	if !g.IsGranted(ann, valid) || !resumes(g, "demo", ann.Session, now) {
		t.Error("replacing inactive revocations cost a current session its grant or its token")
	}
}

// fakeSessions simulates one connected user and one user who is disconnected but can
// resume.
type fakeSessions struct{}

func (fakeSessions) Sessions(q actors.SessionQuery) ([]actors.SessionInfo, bool) {
	if q.User == "connected" {
		return make([]actors.SessionInfo, 1), false
	}
	return nil, false
}

func (fakeSessions) AbsentSessions() []ports.SessionRef {
	return []ports.SessionRef{{Tenant: "demo", User: "absent", Session: "s"}}
}

// TestRevocationsAreExtended verifies that a revocation stays active while its session is
// connected or resumable, so that a client cannot evade the revocation by connecting only
// briefly.
func TestRevocationsAreExtended(t *testing.T) {
	now := time.Now()
	g := newSmallGrants(t, t.TempDir(), now)
	for _, user := range []string{"connected", "absent", "gone"} {
		revoke(g, "demo", user, now)
	}
	for range 100 {
		now = now.Add(syncInterval)
		g.extendRevocations(fakeSessions{}, now)
	}
	inactive := g.revoked.findIf(func(e entry) bool { return e.until < now.UnixMilli() })
	if len(inactive) != 1 || inactive[0].GetUser() != "gone" {
		t.Errorf("inactive revocations: got %v, want only that of the user without a session", inactive)
	}
}

// TestKicksSurviveOverflow verifies that no kicked session can be resumed after the list
// has overflowed and the node has restarted. Newer sessions can still be resumed.
func TestKicksSurviveOverflow(t *testing.T) {
	now, dir := time.Now(), t.TempDir()
	start := now.Add(-time.Minute)
	g := newSmallGrants(t, dir, now)
	for i := range int64(500) {
		g.kicked.merge([]*clusterv1.Block{newKick("demo", fmt.Sprint(i), start.UnixMilli()+i)}, now)
	}
	g.kicked.merge([]*clusterv1.Block{newKick("acme", strings.Repeat("x", 1<<20), now.UnixMilli())}, now)
	must(t, g.kicked.save())
	g = newSmallGrants(t, dir, now)
	for i := range 500 {
		if resumes(g, "demo", fmt.Sprint(i), start) {
			t.Fatalf("kicked session %d can be resumed", i)
		}
	}
	if !resumes(g, "demo", "later", now) || g.kicked.size > 100 || g.kicked.sizeOf("acme") > 0 {
		t.Errorf("a later session cannot be resumed, or the list is too large: %d entries", g.kicked.size)
	}
}
