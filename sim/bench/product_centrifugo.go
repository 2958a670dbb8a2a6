package bench

import (
	"context"
	"encoding/json"
	"net/netip"
	"os/exec"
	"strconv"

	"hawser/sim/bench/server"
)

// openCentrifugo starts a single Centrifugo server with its in-memory broker.
func openCentrifugo(ctx context.Context, o options) (*target, error) {
	at, err := freeAddresses(2)
	if err != nil {
		return nil, err
	}
	type section map[string]any
	on := section{"enabled": true}
	config, err := json.Marshal(section{
		"http_server": o.tls.centrifugoListeners(at[0], at[1]),
		"client":      section{"insecure": true},
		"channel":     section{"without_namespace": o.channels.centrifugoRule()},
		"prometheus":  on, "health": on, "debug": on,
		"usage_stats": section{"disabled": true}, // no traffic may leave the host
	})
	if err != nil {
		return nil, err
	}
	file, cleanup, err := writeTemporary("config.json", config)
	if err != nil {
		return nil, err
	}
	p := server.NewProcess("centrifugo", exec.Command(o.products.centrifugo, "--config="+file), cleanup)
	if err := p.StartServerAt(ctx, server.Addresses{Edge: at[0], Admin: at[1]}, "/health"); err != nil {
		return nil, err
	}
	path, d := o.centrifugoEndpoint()
	return productTarget(ctx, p, o, path, d)
}

// centrifugoListener returns Centrifugo's http_server section for a single port without TLS.
func centrifugoListener(edge netip.AddrPort) map[string]any {
	return map[string]any{"address": edge.Addr().String(), "port": edge.Port()}
}

// centrifugoListeners is like centrifugoListener, but adds a port for metrics, which never uses TLS.
func (o tlsOptions) centrifugoListeners(edge, admin string) map[string]any {
	s, internal := centrifugoListener(netip.MustParseAddrPort(edge)), netip.MustParseAddrPort(admin)
	s["internal_address"], s["internal_port"] = internal.Addr().String(), strconv.Itoa(int(internal.Port()))
	s["tls"], s["tls_external"] = map[string]any{"enabled": o.enabled, "cert_pem": o.certFile, "key_pem": o.keyFile}, true
	return s
}
