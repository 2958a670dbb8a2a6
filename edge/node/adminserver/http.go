package adminserver

import (
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"hawser/cluster/admin/api"
	"hawser/edge/node/certs"
	"hawser/edge/node/config"
	"hawser/proto/support/refusals"
)

// adminServer returns the HTTP server for admin.listen. It serves the paths of the other components,
// and these:
//
//	GET /metrics         Prometheus metrics
//	    /v1/             the admin API (see package admin)
//	    /console/        the web console
func (sv *Server) adminServer(cfg config.Config) *http.Server {
	mux := http.NewServeMux()
	for _, c := range sv.deps.Routes {
		c.AddRoutes(mux)
	}
	// Exemplars require the OpenMetrics format.
	mux.Handle(
		"GET /metrics",
		promhttp.HandlerFor(sv.env.Registry, promhttp.HandlerOpts{EnableOpenMetrics: cfg.Telemetry.Enabled() && cfg.Telemetry.Exemplars}),
	)

	var management http.Handler = http.HandlerFunc(refuseManagement)
	if sv.admin != nil {
		management = sv.admin
	}
	mux.Handle("/v1/", management)
	mux.Handle("/console/", management)
	mux.Handle("/console", management)
	if cfg.Admin.Pprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	}
	return &http.Server{
		Handler:           explainWrongPort(mux, refusals.NewLog(sv.env.Log)),
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       time.Minute,
		ErrorLog:          slog.NewLogLogger(sv.env.Log.Handler(), slog.LevelDebug),
	}
}

// refuseManagement responds in place of the admin API if that is not served (see allowsManagement).
func refuseManagement(w http.ResponseWriter, _ *http.Request) {
	refusal := api.Errorf(api.ReasonForbidden,
		"the admin API is disabled, because admin.listen is not a loopback address and the node started without "+
			"admin tokens; add an entry with the admin role from \"hawser token admin\" to admin.tokens "+
			"(HAWSER_ADMIN_TOKENS), or set admin.listen to a loopback address, and then restart the node")
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(refusal.Code)
	_ = json.NewEncoder(w).Encode(api.Failure{Error: *refusal}) // fails only if the caller has gone
}

// explainWrongPort tells clients that they have reached the admin port. All other requests go to mux.
func explainWrongPort(mux *http.ServeMux, log *refusals.Log) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern == "" {
			if text := log.RecordWrongPort(time.Now(), r, "admin.listen"); text != "" {
				http.Error(w, text, http.StatusNotFound)
				return
			}
		}
		mux.ServeHTTP(w, r)
	})
}

// serveAdmin serves the admin endpoint until the listener is closed. It uses TLS if a
// certificate is configured.
func serveAdmin(server *http.Server, l net.Listener, cfg config.Config, log *slog.Logger) error {
	if cfg.Admin.TLSCertFile == "" {
		return server.Serve(l)
	}
	var err error
	if server.TLSConfig, err = certs.AdminTLS(cfg, log); err != nil {
		return err
	}
	return server.ServeTLS(l, "", "") // TLSConfig provides the certificate
}
