package journaling

import (
	"context"
	"net"

	"hawser/cluster/fabric/journal"
	"hawser/edge/node/component"
	"hawser/edge/transport/ebpf"
	"hawser/proto/cause"
)

// Probe reports why client TCP connections break. It does nothing if eBPF is not available.
type Probe struct {
	env      component.Env
	recorder *Recorder
	probe    *ebpf.Probe // nil without eBPF
}

var _ component.Closer = (*Probe)(nil)

// OpenProbe loads the eBPF probe for the client port. If the process lacks permission to load the
// probe, the node runs without it. The last argument is true if the previous process had a probe.
func OpenProbe(env component.Env, recorder *Recorder, clients net.Listener, wasProbing bool) *Probe {
	pr := &Probe{env: env, recorder: recorder}
	if env.Config().Edge.EBPF != "off" && !env.IsSimulated {
		pr.load(clients, wasProbing)
	}
	recorder.probe = pr.probe
	return pr
}

// IsActive reports whether the node uses eBPF.
func (pr *Probe) IsActive() bool { return pr.probe != nil }

// Close implements component.Closer.
func (pr *Probe) Close(context.Context) error {
	if pr.probe != nil {
		pr.probe.Close()
	}
	return nil
}

func (pr *Probe) load(clients net.Listener, wasProbing bool) {
	c := ebpf.Config{
		Port:  uint16(clients.Addr().(*net.TCPAddr).Port),
		Count: pr.env.Metrics.RecordTCPBreak,
		OnFailure: func(account any, how cause.Break) {
			pr.recorder.Journal().RecordBreak(account.(*journal.Ticket), how)
		},
	}
	if wasProbing { // loading the programs would be the longest step of the pause
		pr.probe = ebpf.OpenAfter(pr.env.Life.Started(), c, func(err error) {
			pr.env.Log.Warn("cannot load the eBPF probe again after the upgrade; connection close diagnostics are incomplete", "err", err)
		})
		return
	}
	p, err := ebpf.Open(c)
	const message = "connection close diagnostics enabled"
	if err != nil {
		pr.env.Log.Info(message, "backend", pr.Backend(), "lacks", "TCP errors that occur after the node closes a connection", "why", err.Error())
		return
	}
	pr.probe = p
	attrs := []any{"backend", pr.Backend()}
	if lacks := p.Limitations(); lacks != "" {
		attrs = append(attrs, "lacks", lacks)
	}
	pr.env.Log.Info(message, attrs...)
}

// Backend returns the name of the mechanism that detects how connections end.
func (pr *Probe) Backend() string {
	if pr.probe == nil {
		return "tcp_info"
	}
	return "ebpf"
}

// LostEvents returns the number of events that the eBPF probe dropped, or 0 if there
// is no probe.
func (pr *Probe) LostEvents() uint64 {
	if pr.probe == nil {
		return 0
	}
	return pr.probe.Lost()
}
