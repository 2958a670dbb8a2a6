package tcp

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// maxProbesInFlight is the maximum number of unanswered probes on a healthy connection. It
// is not 0, because a response may still be in transit.
const maxProbesInFlight = 1

// readKernelState reads TCP_INFO. It returns the zero value if fd is not a TCP socket. The
// kernel resets the retransmit and probe counters whenever the peer responds.
func readKernelState(fd int) (s kernelState) {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return kernelState{}
	}
	switch info.State {
	case unix.BPF_TCP_CLOSE:
		pending, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR) // 0 if the call fails
		s.closed, s.pending = true, syscall.Errno(pending)
	case unix.BPF_TCP_CLOSE_WAIT, unix.BPF_TCP_LAST_ACK, unix.BPF_TCP_CLOSING:
		s.finished = true
	}
	silent := info.Probes > maxProbesInFlight
	s.unacked = info.Retransmits > 0 || silent && info.Notsent_bytes > 0 // if there is unsent data, the unanswered probes are zero-window probes
	s.probed = silent
	return s
}

// Cookie returns the socket's SO_COOKIE, a kernel-assigned ID that is unique until reboot.
// It returns 0 if the cookie is unavailable.
func Cookie(fd int) uint64 {
	name, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		return 0
	}
	return name
}
