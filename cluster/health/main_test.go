package health

import (
	"time"
)

// begin is the start time of all tests. The package never reads the real clock.
var begin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// after returns the time d after the start of the test.
func after(d time.Duration) time.Time { return begin.Add(d) }
