package ebpf

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"
	"github.com/cilium/ebpf/link"
	"github.com/cilium/ebpf/ringbuf"
	"golang.org/x/sys/unix"

	"hawser/proto/cause"
)

// kernel holds the loaded eBPF programs and their maps.
type kernel struct {
	reasons map[uint32]cause.Break // keyed by the kernel's reset reason; nil if the kernel does not report reasons
	ring    *ebpf.Map
	missed  *ebpf.Map // counts events dropped because the ring buffer was full
	links   []link.Link
	reader  *ringbuf.Reader
	record  ringbuf.Record
}

// openKernel loads and attaches the programs for connections on the given local port. The
// "room" argument is the size of the ring buffer in bytes.
func openKernel(port uint16, room uint32) (k *kernel, err error) {
	k = new(kernel)
	defer func() {
		if err != nil {
			k.close()
			k, err = nil, explainError(err)
		}
	}()
	// Create the maps first, so that a process without eBPF privileges fails before doing
	// any other work.
	if k.ring, err = ebpf.NewMap(&ebpf.MapSpec{Name: "hawser_breaks", Type: ebpf.RingBuf, MaxEntries: room}); err != nil {
		return k, err
	}
	if k.missed, err = ebpf.NewMap(&ebpf.MapSpec{Name: "hawser_missed", Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: 1}); err != nil {
		return k, err
	}
	types := btf.NewCache()
	spec, err := types.Kernel()
	if err != nil {
		return k, err
	}
	a, err := newAssembler(spec, port, k.ring.FD(), k.missed.FD())
	if err != nil {
		return k, err
	}
	k.reasons = a.reasons
	if err = k.attach(a.buildPrograms(), types); err != nil {
		return k, err
	}
	k.reader, err = ringbuf.NewReader(k.ring)
	return k, err
}

// attach loads the eBPF programs and attaches each one to a tracepoint. The map is keyed by
// tracepoint name. The programs stay loaded as long as their eBPF links are open.
func (k *kernel) attach(programs map[string]*ebpf.ProgramSpec, types *btf.Cache) error {
	loaded, err := ebpf.NewCollectionWithOptions(&ebpf.CollectionSpec{Programs: programs},
		ebpf.CollectionOptions{Cache: types, Programs: ebpf.ProgramOptions{LogDisabled: true}})
	if err != nil {
		return err
	}
	defer loaded.Close()
	for name, program := range loaded.Programs {
		l, err := link.AttachTracing(link.TracingOptions{Program: program})
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		k.links = append(k.links, l)
	}
	return nil
}

// explainError adds a description of the missing requirement to a permission or
// compatibility error.
func explainError(err error) error {
	switch {
	case errors.Is(err, os.ErrPermission):
		return errors.New("the process is not permitted to use eBPF: CAP_BPF and CAP_PERFMON are required")
	case errors.Is(err, ebpf.ErrNotSupported), errors.Is(err, btf.ErrNotFound), errors.Is(err, syscall.EINVAL):
		return fmt.Errorf("unsupported kernel: Linux 5.14 or later with BTF is required: %w", err)
	}
	return err
}

func (k *kernel) limitations() string {
	if k.reasons == nil {
		return "the reason why this host sent a TCP reset (requires Linux 6.12)"
	}
	return ""
}

// past is an expired deadline. Setting it makes reads non-blocking.
var past = time.Unix(1, 0)

// read fills buf with events from the ring buffer and returns the number of events read. It
// does not block.
func (k *kernel) read(buf []event) (n int) {
	k.reader.SetDeadline(past)
	for n < len(buf) && k.reader.ReadInto(&k.record) == nil {
		b, order := k.record.RawSample, binary.NativeEndian
		how := k.classifyEvent(order.Uint16(b[offKind:]), order.Uint16(b[offState:]), order.Uint32(b[offValue:]))
		if how != cause.BreakNone {
			buf[n] = event{order.Uint64(b), how}
			n++
		}
	}
	return n
}

// classifyEvent maps a kernel event to the cause of the failure.
func (k *kernel) classifyEvent(kind, state uint16, value uint32) cause.Break {
	switch kind {
	case resetReceived:
		if state == unix.BPF_TCP_ESTABLISHED || state == unix.BPF_TCP_CLOSE_WAIT {
			return cause.BreakReset
		}
		return cause.BreakResetLater
	case resetSent:
		if how := k.reasons[value]; how != cause.BreakNone {
			return how
		}
		return cause.BreakAborted
	}
	switch syscall.Errno(value) {
	case syscall.ETIMEDOUT:
		return cause.BreakUnacked
	case syscall.ECONNABORTED:
		return cause.BreakDestroyed
	case syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EHOSTDOWN, syscall.ENETDOWN:
		return cause.BreakUnreachable
	}
	return cause.BreakNone
}

func (k *kernel) lostEventCount() (lost uint64) {
	if k.missed.Lookup(uint32(0), &lost) != nil { // cannot fail, because key 0 always exists
		return 0
	}
	return lost
}

// close detaches the programs and frees the maps. It is safe to call more than once.
func (k *kernel) close() {
	for _, l := range k.links {
		l.Close()
	}
	k.links = nil
	if k.reader != nil {
		k.reader.Close()
	}
	k.missed.Close() // closing a nil map is allowed
	k.ring.Close()
}
