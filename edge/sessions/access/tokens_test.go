package access

import (
	"fmt"
	"math"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestTokensStayRevoked fills a tenant's share of the list, and then restarts.
func TestTokensStayRevoked(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	g := NewGrants(plainSealer{}, time.Minute, dir)
	g.tokens.perTenant = 20
	for i := range int64(50) {
		g.tokens.merge([]*clusterv1.Block{{Tenant: "demo", User: fmt.Sprint(i), Channel: tokensChannel, SinceMs: 1000 + i, UntilMs: math.MaxInt64}}, now)
	}
	if err := g.tokens.save(); err != nil {
		t.Fatal(err)
	}
	a := New(Deps{DataDir: dir, Grants: NewGrants(plainSealer{}, time.Minute, dir)})
	a.Load()
	for i := range int64(50) {
		if at := a.Grants.TokensRevokedAt("demo", fmt.Sprint(i)); at.UnixMilli() < 1000+i || !a.Grants.TokensRevokedAt("other", fmt.Sprint(i)).IsZero() {
			t.Errorf("user %d: got %v, or a revocation in another tenant", i, at)
		}
	}
	if _, exported, _ := a.Export(); len(exported) == 0 || len(exported) > 20 || !exported[0].Tokens {
		t.Errorf("a backup would contain %v", exported)
	}
}
