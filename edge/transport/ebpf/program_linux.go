package ebpf

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/btf"
	"golang.org/x/sys/unix"

	"hawser/proto/cause"
)

// Layout of a ring buffer record. The socket cookie is at offset 0, followed by a value,
// the TCP state and the event kind.
const (
	offValue    = 8
	offState    = 12
	offKind     = 14
	recordBytes = 16
)

// Event kinds. The meaning of a record's value depends on its kind.
const (
	resetReceived = 1 // the value is 0
	resetSent     = 2 // the value is an sk_rst_reason
	socketError   = 3 // the value is an errno
)

// license is the license that the programs declare. The kernel allows only GPL-compatible
// programs to read its structures.
const license = "Dual BSD/GPL"

// reasons maps the relevant TCP reset reasons of the kernel (sk_rst_reason) to cause.Break
// values. It is keyed by name, because the numeric values differ between Linux releases.
var reasons = map[string]cause.Break{
	"SK_RST_REASON_TCP_ABORT_ON_CLOSE":    cause.BreakUnread,
	"SK_RST_REASON_TCP_ABORT_ON_DATA":     cause.BreakLateData,
	"SK_RST_REASON_TCP_ABORT_ON_MEMORY":   cause.BreakMemory,
	"SK_RST_REASON_TCP_KEEPALIVE_TIMEOUT": cause.BreakKeepalive,
}

// assembler generates eBPF programs for the running kernel.
type assembler struct {
	port         uint16 // in network byte order
	network      int32  // inode number of this process's network namespace
	ring, missed int    // file descriptors of the eBPF maps
	reasons      map[uint32]cause.Break

	// Offsets of fields in kernel structures.
	state, netOf, numberOf, failure, localPort int16
}

func newAssembler(kernel *btf.Spec, port uint16, ring, missed int) (*assembler, error) {
	a := &assembler{port: binary.NativeEndian.Uint16([]byte{byte(port >> 8), byte(port)}), ring: ring, missed: missed}
	var here syscall.Stat_t
	if err := syscall.Stat("/proc/self/ns/net", &here); err != nil {
		return nil, &os.PathError{Op: "stat", Path: "/proc/self/ns/net", Err: err}
	}
	a.network = int32(uint32(here.Ino))
	for _, place := range []struct {
		into       *int16
		root, path string
	}{
		{&a.state, "sock", "__sk_common.skc_state"},
		{&a.netOf, "sock", "__sk_common.skc_net.net"},
		{&a.numberOf, "net", "ns.inum"},
		{&a.failure, "sock", "sk_err"},
		{&a.localPort, "tcp_sock", "inet_conn.icsk_inet.inet_sport"}, // skc_num is cleared when the port is released
	} {
		var root *btf.Struct
		if err := kernel.TypeByName(place.root, &root); err != nil {
			return nil, err
		}
		offset, ok := memberOffset(root.Members, strings.Split(place.path, "."))
		if !ok {
			return nil, fmt.Errorf("%w: %s.%s", btf.ErrNotFound, place.root, place.path)
		}
		*place.into = int16(offset)
	}
	a.reasons = reasonsOf(kernel)
	return a, nil
}

// reasonsOf maps this kernel's sk_rst_reason numbers to causes. It returns nil if the
// kernel does not report all of the required reasons.
func reasonsOf(kernel *btf.Spec) map[uint32]cause.Break {
	var names *btf.Enum
	if kernel.TypeByName("sk_rst_reason", &names) != nil {
		return nil
	}
	numbers := make(map[uint32]cause.Break)
	for _, v := range names.Values {
		if how, ok := reasons[v.Name]; ok {
			numbers[uint32(v.Value)] = how
		}
	}
	if len(numbers) < len(reasons) { // Linux 6.10 and 6.11 report only some reasons
		return nil
	}
	return numbers
}

// memberOffset returns the byte offset of the member at path. It also searches anonymous
// structs and unions.
func memberOffset(members []btf.Member, path []string) (offset uint32, ok bool) {
	for _, m := range members {
		rest := path
		if m.Name != "" {
			if m.Name != path[0] {
				continue
			}
			if rest = path[1:]; len(rest) == 0 {
				return m.Offset.Bytes(), true
			}
		}
		var inner []btf.Member
		switch t := btf.UnderlyingType(m.Type).(type) {
		case *btf.Struct:
			inner = t.Members
		case *btf.Union:
			inner = t.Members
		}
		if offset, ok = memberOffset(inner, rest); ok {
			return m.Offset.Bytes() + offset, true
		}
	}
	return 0, false
}

// buildPrograms returns the three programs, keyed by tracepoint. The first argument of each
// tracepoint is the socket.
func (a *assembler) buildPrograms() map[string]*ebpf.ProgramSpec {
	reason := asm.Mov.Imm(asm.R1, 0)
	if a.reasons != nil {
		reason = asm.LoadMem(asm.R1, asm.R6, 16, asm.DWord) // load the tracepoint's third argument
	}
	failure := asm.LoadMem(asm.R1, asm.R7, a.failure, asm.Word)
	all := make(map[string]*ebpf.ProgramSpec)
	for name, body := range map[string]asm.Instructions{
		"tcp_receive_reset": a.buildProgram(resetReceived, nil, asm.Mov.Imm(asm.R1, 0)),
		"tcp_send_reset":    a.buildProgram(resetSent, nil, reason),
		"inet_sk_error_report": a.buildProgram(socketError, asm.Instructions{ // skip resets, which tcp_receive_reset reports
			failure,
			asm.JEq.Imm(asm.R1, int32(unix.ECONNRESET), "out"),
			asm.JEq.Imm(asm.R1, int32(unix.EPIPE), "out"),
		}, failure),
	} {
		all[name] = &ebpf.ProgramSpec{Name: name[:min(len(name), 15)], Type: ebpf.Tracing, AttachType: ebpf.AttachTraceRawTp, AttachTo: name, License: license, Instructions: body}
	}
	return all
}

// buildProgram returns an eBPF program that records an event of the given kind for sockets
// on the client port. The instructions in the "skip" argument jump to the label "out" to
// ignore an event. The instruction in the "value" argument loads the event's value into R1.
// These instructions can use the tracepoint's arguments in R6 and the socket in R7.
func (a *assembler) buildProgram(kind int64, skip asm.Instructions, value asm.Instruction) asm.Instructions {
	p := asm.Instructions{
		asm.Mov.Reg(asm.R6, asm.R1),
		asm.LoadMem(asm.R7, asm.R6, 0, asm.DWord),
		asm.JEq.Imm(asm.R7, 0, "out"), // a reset that has no associated socket
	}
	p = append(p, skip...)
	return append(p,
		// Check the network namespace, because other containers may use the same port.
		asm.LoadMem(asm.R1, asm.R7, a.netOf, asm.DWord),
		asm.LoadMem(asm.R1, asm.R1, a.numberOf, asm.Word),
		asm.JNE.Imm32(asm.R1, a.network, "out"),
		asm.Mov.Reg(asm.R1, asm.R7),
		asm.FnSkcToTcpSock.Call(),
		asm.JEq.Imm(asm.R0, 0, "out"), // not a full TCP socket
		asm.LoadMem(asm.R1, asm.R0, a.localPort, asm.Half),
		asm.JNE.Imm(asm.R1, int32(a.port), "out"),

		asm.LoadMapPtr(asm.R1, a.ring),
		asm.Mov.Imm(asm.R2, recordBytes),
		asm.Mov.Imm(asm.R3, 0),
		asm.FnRingbufReserve.Call(),
		asm.JEq.Imm(asm.R0, 0, "full"),
		asm.Mov.Reg(asm.R8, asm.R0),
		asm.Mov.Reg(asm.R1, asm.R7),
		asm.FnGetSocketCookie.Call(),
		asm.StoreMem(asm.R8, 0, asm.R0, asm.DWord),
		value,
		asm.StoreMem(asm.R8, offValue, asm.R1, asm.Word),
		asm.LoadMem(asm.R1, asm.R7, a.state, asm.Byte),
		asm.StoreMem(asm.R8, offState, asm.R1, asm.Half),
		asm.StoreImm(asm.R8, offKind, kind, asm.Half),
		asm.Mov.Reg(asm.R1, asm.R8),
		asm.Mov.Imm(asm.R2, unix.BPF_RB_NO_WAKEUP), // waking the reader would cost ten times as much as the rest of the program
		asm.FnRingbufSubmit.Call(),
		asm.Ja.Label("out"),

		asm.LoadMapValue(asm.R1, a.missed, 0).WithSymbol("full"),
		asm.Mov.Imm(asm.R2, 1),
		asm.AddAtomic.Mem(asm.R1, asm.R2, asm.DWord, 0),

		asm.Mov.Imm(asm.R0, 0).WithSymbol("out"),
		asm.Return(),
	)
}
