package settings

import (
	"encoding/json"
	"log/slog"
	"testing"

	"hawser/cluster/settings"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestLeavingNodeCatchesUp covers a node that loses its lease while it prepares an in-place upgrade.
func TestLeavingNodeCatchesUp(t *testing.T) {
	store, err := New(config.Dev(), true, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s := &Service{deps: Deps{Store: store, IsLeaving: func() bool { return true }}}
	for added, wantsError := range []bool{false, true} {
		document, err := json.Marshal(settings.Version{Number: store.Current().Version + uint64(added)})
		if err != nil {
			t.Fatal(err)
		}
		err = s.catchUp([]*clusterv1.TenantRecord{{Name: "version/1", Document: document}})
		if (err != nil) != wantsError {
			t.Errorf("with %d later versions: got %v, want an error: %t", added, err, wantsError)
		}
	}
}
