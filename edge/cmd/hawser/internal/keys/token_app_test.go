package keys

import (
	"encoding/json"
	"strings"
	"testing"

	appapi "hawser/edge/backend/api"
	"hawser/edge/cmd/hawser/internal/command"
)

func TestTokenApp(t *testing.T) {
	r := run("token", "app", "shop", "--tenant", "demo", "--scope", "publish,read", "-o", "json")
	var made appKey
	if err := json.Unmarshal([]byte(r.Stdout), &made); err != nil {
		t.Fatalf("%q, %q: %v", r.Stdout, r.Stderr, err)
	}
	if k, err := appapi.ParseKey(made.Config); err != nil || k.Name != "shop" || k.Tenant != "demo" || len(k.Scopes) != 2 || made.Key == "" {
		t.Errorf("got %+v, %v", made, err)
	}
	for want, args := range map[string][]string{
		"--tenant is required":      {"shop"},
		`--scope "write"`:           {"shop", "--tenant", "demo", "--scope", "write"},
		"the name may contain only": {"a:b", "--tenant", "demo"},
	} {
		if r := run(append([]string{"token", "app"}, args...)...); r.Code != command.ExitUsage || !strings.Contains(r.Stderr, want) {
			t.Errorf("%q: got %d, %s, want %q", args, r.Code, r.Stderr, want)
		}
	}
}
