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
)

// adminServer serves health and metrics.
//
//	GET /livez    200 while the process can answer at all
//	GET /readyz   200 while the node delivers and does not drain, else 503
//	GET /readyz/history  for other nodes: 200 if the node is ready and a given stream works
//	GET /drainz   503 while the node drains: for balancers that ask only that
//	GET /metrics  Prometheus
//	    /v1/      the cluster's management, see package admin, and GET /v1/hello
//	    /console/ its web console
func (n *Node) adminServer(cfg config.Config, registry *prometheus.Registry) *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { answer(w, nil) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { answer(w, n.Ready()) })
	mux.HandleFunc("GET "+pathHistoryReady, n.serveHistoryReady)
	mux.HandleFunc("GET /drainz", func(w http.ResponseWriter, _ *http.Request) { answer(w, n.drains()) })
	// OpenMetrics is the format that has exemplars.
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{EnableOpenMetrics: cfg.Telemetry.On() && cfg.Telemetry.Exemplars}))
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

// answer is a health answer: {"status":"ok"}, or 503 with the reason.
func answer(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	body := map[string]string{"status": "ok"}
	if err != nil {
		body = map[string]string{"status": "failing", "reason": err.Error()}
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	json.NewEncoder(w).Encode(body)
}

// serveAdmin serves until the listener is closed, with TLS where there is a
// certificate.
func serveAdmin(server *http.Server, l net.Listener, cfg config.Config, log *slog.Logger) error {
	if cfg.Admin.TLSCertFile == "" {
		return server.Serve(l)
	}
	var err error
	if server.TLSConfig, err = adminTLS(cfg, log); err != nil {
		return err
	}
	return server.ServeTLS(l, "", "") // the configuration has a certificate
}
