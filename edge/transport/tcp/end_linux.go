package tcp

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// fewProbes may be without an answer because it is on its way.
const fewProbes = 1

// look asks the kernel once. A descriptor that is no TCP socket has no state. The
// counters of retransmits and probes begin again with each answer of the other side.
func look(fd int) (s state) {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return state{}
	}
	switch info.State {
	case unix.BPF_TCP_CLOSE:
		pending, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR) // 0 where it cannot be asked
		s.closed, s.pending = true, syscall.Errno(pending)
	case unix.BPF_TCP_CLOSE_WAIT, unix.BPF_TCP_LAST_ACK, unix.BPF_TCP_CLOSING:
		s.finished = true
	}
	silent := info.Probes > fewProbes
	s.unacked = info.Retransmits > 0 || silent && info.Notsent_bytes > 0 // a full client is probed for room
	s.probed = silent
	return s
}

// EndName is what the kernel calls a socket for as long as it runs, its SO_COOKIE; 0: it
// has none.
func EndName(fd int) uint64 {
	name, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		return 0
	}
	return name
}
