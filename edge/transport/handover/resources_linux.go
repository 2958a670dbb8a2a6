package handover

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"hawser/proto/support/memlimit"
)

// CheckResources returns an error if this process could not store a state of the given size, or
// could not run its own binary again. Exec and a rollback need both after the sockets have been
// released, when a failure would end the process.
func CheckResources(stateBytes uint64) error {
	fd, err := unix.MemfdCreate(memfdName+"-check", unix.MFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("%w: the node may not call memfd_create (%w); check SystemCallFilter in its systemd unit, or its seccomp profile", ErrUnsupported, err)
	}
	defer unix.Close(fd)
	if err := unix.Ftruncate(fd, int64(stateBytes)); err != nil { // allocates no memory
		return fmt.Errorf("%w: the node cannot create a file of %d MiB for its state (%w); check LimitFSIZE or ulimit -f", ErrUnsupported, stateBytes>>20, err)
	}
	if available := memlimit.Available(os.DirFS("/")); available < stateBytes {
		return fmt.Errorf("%w: copying the node's state may take %d MiB of memory, but only %d MiB are available", ErrUnsupported, stateBytes>>20, available>>20)
	}
	if err := unix.Access("/proc/self/exe", unix.X_OK); err != nil {
		return fmt.Errorf("%w: the running binary is no longer executable (%w), so a rollback would fail", ErrUnsupported, err)
	}
	return nil
}
