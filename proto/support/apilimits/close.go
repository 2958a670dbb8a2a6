package apilimits

import (
	"fmt"
	"strings"
)

const maxCloseReasonBytes = 123 // RFC 6455 §5.5

// CheckCloseCode returns an error unless a backend may close a raw connection with the code (RFC 6455
// §7.4). The code 0 selects a default.
func CheckCloseCode(code uint32) error {
	switch {
	case code == 0, code >= 1000 && code <= 1003, code >= 1007 && code <= 1014, code >= 3000 && code <= 4999:
		return nil
	}
	return fmt.Errorf("code %d: must be 1000 to 1003, 1007 to 1014, or 3000 to 4999", code)
}

// ClipCloseReason returns as much of a reason as fits in a close frame.
func ClipCloseReason(reason string) string {
	return strings.ToValidUTF8(reason[:min(len(reason), maxCloseReasonBytes)], "")
}
