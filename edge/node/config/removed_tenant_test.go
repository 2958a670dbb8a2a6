package config

import (
	"fmt"
	"strings"
	"testing"

	"hawser/edge/protocols/centrifugo/centrifugonode"
	"hawser/edge/protocols/pusher/pushernode"
)

func TestCheckNameIsFree(t *testing.T) {
	hash := strings.Repeat("ab", 32)
	var c Config
	c.Applications.Keys = []string{"billing:acme:publish:" + hash, "operator:*:publish:" + hash}
	c.Pusher.Apps = []pushernode.App{{ID: "shop"}}
	c.Centrifugo = centrifugonode.Section{Tenant: "legacy", APIKey: "key"}
	for tenant, want := range map[string]string{"acme": "API key billing", "shop": "Pusher app shop", "legacy": "centrifugo section", "other": "<nil>"} {
		if got := fmt.Sprint(c.CheckNameIsFree(tenant)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", tenant, got, want)
		}
	}
}
