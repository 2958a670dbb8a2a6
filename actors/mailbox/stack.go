package mailbox

import (
	"fmt"
	"path"
	"runtime"
	"strings"
)

// maxFrames limits the number of stack frames in a logged stack trace. The outer frames can
// be omitted because they are the same for every panic.
const maxFrames = 16

// PanicStack returns the stack trace of the panic that was just recovered, as a single line
// with the innermost frame first. The same bug always produces the same line. Call
// PanicStack from the deferred function that recovered the panic.
func PanicStack() string {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	var stack []string
	for panicked, more := false, true; more && len(stack) < maxFrames; {
		var f runtime.Frame
		f, more = frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			panicked = true
		case panicked && !strings.HasPrefix(f.Function, "runtime."): // skip the runtime's own panic handling
			stack = append(stack, fmt.Sprintf("%s %s:%d", path.Base(f.Function), path.Base(f.File), f.Line))
		}
	}
	return strings.Join(stack, " < ")
}
