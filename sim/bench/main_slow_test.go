//go:build slow

package bench

import (
	"os"
	"os/exec"
)

// testProgram launches the test binary. The binary may be built with -race, so its memory
// measurements are meaningless.
func testProgram(args ...string) (*exec.Cmd, error) {
	path, err := os.Executable()
	return exec.Command(path, args...), err
}
