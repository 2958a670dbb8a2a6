package node

import (
	"encoding/json"
	"hawser/edge/node/config"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"hawser/cluster/rollout"
)

// adminServer returns the HTTP server for admin.listen. It serves these paths:
//
//	GET /livez           200 as long as the process responds
//	GET /readyz          200 if the node can deliver messages and is not draining, otherwise 503
//	GET /readyz?rollout  for Kubernetes: like /readyz, but 503 while no other pod may stop (see package rollout)
//	GET /readyz/replicas for other nodes: 200 if the node is ready and its stream replicas are up to date
//	GET /readyz/history  for other nodes: 200 if the node is ready and a given JetStream stream works
//	GET /drainz          503 while the node is draining, for load balancers that check only that
//	GET /metrics         Prometheus metrics
//	    /v1/             the admin API (see package admin) and GET /v1/hello
//	    /console/        the web console
func (n *Node) adminServer(cfg config.Config, registry *prometheus.Registry) *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, nil) })
	mux.HandleFunc("GET /readyz", n.serveReady)
	mux.HandleFunc("GET "+rollout.Path, n.serveReplicasReady)
	mux.HandleFunc("GET "+pathHistoryReady, n.serveHistoryReady)
	mux.HandleFunc("GET /drainz", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, n.drainErr()) })
	// Exemplars require the OpenMetrics format.
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{EnableOpenMetrics: cfg.Telemetry.Enabled() && cfg.Telemetry.Exemplars}))
	mux.HandleFunc("GET /v1/hello", n.member.ServeHello)
	if n.admin != nil {
		mux.Handle("/v1/", n.admin)
		mux.Handle("/console/", n.admin)
		mux.Handle("/console", n.admin)
	}
	if cfg.Admin.Pprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	}
	return &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute,
		ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelDebug)}
}

// writeHealth writes the response to a health check: {"status":"ok"} if err is nil, and
// otherwise status 503 with the reason.
func writeHealth(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	body := map[string]string{"status": "ok"}
	if err != nil {
		body = map[string]string{"status": "failing", "reason": err.Error()}
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	json.NewEncoder(w).Encode(body)
}

// serveAdmin serves the admin endpoint until the listener is closed. It uses TLS if a
// certificate is configured.
func serveAdmin(server *http.Server, l net.Listener, cfg config.Config, log *slog.Logger) error {
	if cfg.Admin.TLSCertFile == "" {
		return server.Serve(l)
	}
	var err error
	if server.TLSConfig, err = adminTLS(cfg, log); err != nil {
		return err
	}
	return server.ServeTLS(l, "", "") // TLSConfig provides the certificate
}
