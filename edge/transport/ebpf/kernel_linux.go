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

// kernel is the programs and what they write to.
type kernel struct {
	reasons map[uint32]cause.Break // of resets that the kernel sends; nil: it does not say them
	ring    *ebpf.Map
	missed  *ebpf.Map // events for which the ring had no room
	links   []link.Link
	reader  *ringbuf.Reader
	record  ringbuf.Record
}

// openKernel loads the programs for connections of a local port, with a ring of room bytes.
func openKernel(port uint16, room uint32) (k *kernel, err error) {
	k = new(kernel)
	defer func() {
		if err != nil {
			k.close()
			k, err = nil, explain(err)
		}
	}()
	// The maps come first: without the right to them, nothing else is tried.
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
	if err = k.attach(a.programs(), types); err != nil {
		return k, err
	}
	k.reader, err = ringbuf.NewReader(k.ring)
	return k, err
}

// attach loads and starts programs, each named for its tracepoint. Their links keep them.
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

// explain says what to do about an error, where that is known.
func explain(err error) error {
	switch {
	case errors.Is(err, os.ErrPermission):
		return errors.New("the process may not use eBPF: it takes CAP_BPF and CAP_PERFMON")
	case errors.Is(err, ebpf.ErrNotSupported), errors.Is(err, btf.ErrNotFound), errors.Is(err, syscall.EINVAL):
		return fmt.Errorf("this kernel cannot: it takes Linux 5.14 with BTF: %w", err)
	}
	return err
}

func (k *kernel) lacks() string {
	if k.reasons == nil {
		return "why this node's system sent a reset, which Linux 6.12 says"
	}
	return ""
}

// past is a deadline for reads that do not wait.
var past = time.Unix(1, 0)

// read fills buf with what is in the ring, and returns how much that is.
func (k *kernel) read(buf []event) (n int) {
	k.reader.SetDeadline(past)
	for n < len(buf) && k.reader.ReadInto(&k.record) == nil {
		b, order := k.record.RawSample, binary.NativeEndian
		how := k.judge(order.Uint16(b[offKind:]), order.Uint16(b[offState:]), order.Uint32(b[offValue:]))
		if how != cause.BreakNone {
			buf[n] = event{order.Uint64(b), how}
			n++
		}
	}
	return n
}

// judge returns the break that an event is.
func (k *kernel) judge(kind, state uint16, value uint32) cause.Break {
	switch kind {
	case resetCame:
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

func (k *kernel) lost() (lost uint64) {
	if k.missed.Lookup(uint32(0), &lost) != nil { // it cannot fail for the one there is
		return 0
	}
	return lost
}

// close stops the programs. Several calls are as one.
func (k *kernel) close() {
	for _, l := range k.links {
		l.Close()
	}
	k.links = nil
	if k.reader != nil {
		k.reader.Close()
	}
	k.missed.Close() // as those below, also when it is nil
	k.ring.Close()
}
