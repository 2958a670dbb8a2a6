package textfile

import (
	"strings"
	"time"
)

// Duration formats d like time.Duration.String, but omits trailing zero units. For example,
// it returns 15m instead of 15m0s.
func Duration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
