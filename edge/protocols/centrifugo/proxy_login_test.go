package centrifugo

import (
	"testing"
	"time"

	"hawser/actors/ports"
)

func TestRefreshGraceIsBounded(t *testing.T) {
	client := new(translator)
	peer := func(f func(ports.Translator, *ports.Translation)) {
		f(client, &ports.Translation{Now: time.Unix(1, 0)})
	}
	for _, decision := range []error{nil, errLoginExpired} {
		for i := range maxFailedRefreshes + 2 {
			if until := graceAfter(peer, outageError{errNoProxy}); until.IsZero() != (i >= maxFailedRefreshes) {
				t.Errorf("after failure %d, the grace ends at %v", i+1, until)
			}
		}
		if !graceAfter(peer, decision).IsZero() {
			t.Errorf("the decision %v was treated as an outage", decision)
		}
	}
}
