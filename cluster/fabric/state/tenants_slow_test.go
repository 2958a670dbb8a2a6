//go:build slow

package state_test

import (
	"strings"
	"testing"

	"hawser/cluster/fabric/natstest"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
)

func TestTenantLimit(t *testing.T) {
	skipIfRace(t)
	a, b := openWithTenants(t, tenants.NewRegistry(&tenants.Tenant{Name: "quiet", Created: 1},
		&tenants.Tenant{
			Name:     tenant,
			Created:  1,
			Settings: tenants.Settings{Limits: tenants.Limits{StateBytes: 8 << 20}},
		}))
	var err error
	stored := 0
	for ; err == nil && stored < 100; stored++ {
		_, err = b.try("", updateIn(stored, set("a", filler(200<<10))))
	}
	if codeOf(err) != 503 || !strings.Contains(err.Error(), "limit state_bytes of 8388608") ||
		stored < 25 || stored > 35 {
		t.Fatalf("update %d: got %v, want an error that names the limit after about 6 MiB", stored, err)
	}
	b.wait(func(done func(error)) {
		b.Update("quiet", updateOf(set("a", filler(400<<10))), "ann", "", false, func(_ *clientv1.Position, err error) {
			done(err)
		})
	})
	if keys, _ := a.read(channelNumber(0)); len(keys) != 1 {
		t.Errorf("got %d keys in the oldest channel, want 1", len(keys))
	}
	if used := b.Stats().StorageUsed; used > 0.1 {
		t.Errorf("got StorageUsed %v, want it to ignore the tenant", used)
	}
	for i := range 5 {
		b.expectCode(0, updateIn(i, del("a")))
	}
	natstest.Eventually(t, "deletions free space", func() bool {
		_, err := b.try("", updateIn(stored, set("a", "1")))
		return err == nil
	})
}
