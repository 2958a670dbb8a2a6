package upgrade

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"hawser/cluster/fabric/absence"
	"hawser/tests/testkit"
)

func TestRepeatWhileBehind(t *testing.T) {
	errBackup := errors.New("a backup is running")
	for name, c := range map[string]struct {
		failure      error
		lasts        time.Duration
		want         error
		wantAttempts int
	}{
		"the node waits for its lease": {absence.ErrBehind, time.Minute, nil, 2},
		"the node gives up in the end": {absence.ErrBehind, time.Hour, absence.ErrBehind, 1},
		"another obstacle":             {errBackup, time.Second, errBackup, 1},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				began, attempts := time.Now(), 0
				serves := func() bool { return time.Since(began) >= c.lasts }
				err := repeatWhileBehind(t.Context(), serves, func() error {
					if attempts++; !serves() {
						return fmt.Errorf("cannot announce: %w", c.failure)
					}
					return nil
				})
				if !errors.Is(err, c.want) || attempts != c.wantAttempts {
					t.Errorf("got %v after %d attempts, want %v after %d", err, attempts, c.want, c.wantAttempts)
				}
			})
		})
	}
}
