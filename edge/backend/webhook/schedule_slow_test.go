//go:build slow

package webhook

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// TestOutageIsProbedGently verifies that a receiver that rejects all events is reported as
// down and receives few requests. Once it recovers, all events must be delivered promptly.
func TestOutageIsProbedGently(t *testing.T) {
	all := map[string]failure{
		"500":         faults["500"].failure,
		"503":         faults["503"].failure,
		"unreachable": {err: errors.New("refused"), unreachable: true},
	}
	for name, fault := range all {
		for _, shape := range []struct{ tenants, users, batch int }{
			{1, 0, 1}, {1, 500, 1}, {1, 500, 20}, {50, 500, 1},
		} {
			recovered := false
			s := newSimulation(shape.batch, func(*event) (*failure, time.Duration) {
				if recovered {
					return nil, 0
				}
				return &fault, 0
			})
			for i := range 500 {
				user := ""
				if shape.users > 0 {
					user = fmt.Sprint("user", i%shape.users)
				}
				s.open(fmt.Sprint("tenant", i%shape.tenants), user, fmt.Sprint(i))
			}
			s.run(t, time.Minute)
			early := s.requests
			s.run(t, 10*time.Minute)
			most := int(10*time.Minute/probeUntried) + 1
			if fault.unreachable {
				most = 20
			}
			if early > 25 || s.requests-early > most || s.down == nil {
				t.Errorf("%s, %+v: %d requests in the first minute and %d in the next ten; down: %v",
					name, shape, early, s.requests-early, s.down)
			}
			recovered = true
			s.run(t, 2*time.Minute)
			if s.len() > 0 || s.down != nil || len(s.tenants)+len(s.lanes)+len(s.failing) > 0 {
				t.Errorf("%s, %+v: %d events remain after the recovery; down: %v", name, shape, s.len(), s.down)
			}
		}
	}
}
