package tickets

import (
	"encoding/hex"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestReleasedKey decrypts a ticket key that a node of release 0.2.0 has stored.
func TestReleasedKey(t *testing.T) {
	const cluster, id = "6f283b2e89c663d5", "ZA2RLNIP"
	wrapped, err := hex.DecodeString("496ab20b589fb86befccf7c8009b9c550ee0c173ea66f4ff4ae602d2bbe2aba8351fa219d0cc4a0026d5052dcc42d8c184b6207173e310a7cd43f1d3")
	if err != nil {
		t.Fatal(err)
	}
	v, err := newVault("a-secret-of-32-bytes-for-stories")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.unwrapKey(cluster, &clusterv1.TicketKey{Id: id, Wrapped: wrapped}); err != nil {
		t.Error(err)
	}
}
