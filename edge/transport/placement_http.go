package transport

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// placePath is the endpoint where clients can look up a session's home node before
// connecting.
const placePath = "/v1/place"

// healthPath is the health check endpoint for load balancers.
const healthPath = admission.WebSocketPath + names.Reserved

const (
	maxSessionBytes   = 128      // maximum length of a session ID in a query
	maxPlaceBodyBytes = 16 << 10 // maximum size of a POST body
)

// redirectHandshake returns an HTTP redirect if the handshake's query string specifies a
// session on another node. It returns nil unless the placement mode is PlaceRedirect.
func (e *core) redirectHandshake(req *admission.Request) *admission.Refusal {
	if req.Protocol.IsDialect() { // such a client can be neither relayed nor redirected
		if e.placer != nil && e.placer.IsLeaving() {
			return admission.RefuseDraining
		}
		return nil
	}
	if e.placer == nil || e.config.Placement != PlaceRedirect || e.placer.Alone() || e.keepsURL(req.ViaProxy) {
		return nil
	}
	session := req.HTTP.URL.Query().Get("session")
	if session == "" || len(session) > maxSessionBytes {
		return nil
	}
	p := e.placer.PlaceSession(req.Tenant, session)
	if p.Here || p.URL == "" {
		return nil
	}
	e.recorder.Placed(DecideRedirect)
	return admission.RefuseMoved.RedirectTo(p.URL)
}

// redirectFrames returns the disconnect message and close frame that redirect a client to
// its home node.
func redirectFrames(s *pendingConn, to Placement) []byte {
	row := cause.Of(cause.Moved)
	return message.DisconnectFrames(s.Protocol, &clientv1.Disconnect{Code: uint32(row.Code), Reason: row.Name, Reconnect: row.Reconnect(), Url: to.URL}, row.Name)
}

// NotFound responds with admission.RefuseNotFound. A Config.Fallback handler can use it for
// unknown paths.
var NotFound http.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { admission.RefuseNotFound.Respond(w) })

// handler returns the handler for all requests on the client port that are not WebSocket
// handshakes.
func (e *core) handler() http.Handler {
	next := e.config.Fallback
	if next == nil {
		next = NotFound
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch healthy, isDialectHealth := e.admission.DialectHealth(r.URL.Path); {
		case r.URL.Path == placePath && e.placer != nil:
			e.servePlace(w, r)
		case r.URL.Path == healthPath && r.URL.Query().Has("admission") && e.admission.Saturated(time.Now()):
			// An SDK asks whether its WebSockets have failed because of this node, or because of a proxy.
			w.Header().Set("Access-Control-Allow-Origin", "*")
			admission.RefuseSaturated.Respond(w)
		case r.URL.Path == healthPath:
			e.serveHTTPHealth(w, "text/plain; charset=utf-8", "OK\n")
		case isDialectHealth:
			e.serveHTTPHealth(w, "application/json", healthy)
		case strings.HasPrefix(r.URL.Path, admission.WebSocketPath):
			e.events.ServeHTTP(w, r)
		default:
			e.admission.ServeOther(w, r, next)
		}
	})
}

// serveHTTPHealth serves a health check for load balancers that use plain HTTP. Pages of any
// origin may read the response, because the JavaScript SDK uses it to check a preferred region
// when WebSockets are blocked.
func (e *core) serveHTTPHealth(w http.ResponseWriter, contentType, body string) {
	w.Header().Set("Access-Control-Allow-Origin", "*")
	if refusal := e.healthRefusal(); refusal != nil {
		refusal.Respond(w)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", contentType)
	io.WriteString(w, body) // fails only if the client has disconnected
}

// placeRequest holds the parameters of a request to /v1/place.
type placeRequest struct {
	Tenant      string `json:"tenant"`
	Session     string `json:"session"`
	ResumeToken string `json:"resume_token"`
}

// placeResponse is the response body of /v1/place.
type placeResponse struct {
	Node    string `json:"node"`
	URL     string `json:"url"`
	Version uint64 `json:"version"`
}

// servePlace serves GET and POST /v1/place. Requests from browsers are checked against
// edge.origins, in the same way as handshakes.
func (e *core) servePlace(w http.ResponseWriter, r *http.Request) {
	if !e.admission.AllowOrigin(w, r) {
		return
	}
	q, refusal := readPlaceRequest(w, r)
	switch {
	case r.Method == http.MethodOptions:
		admission.RespondToPreflight(w, r)
	case refusal != nil:
		if refusal == refusePlaceMethod {
			w.Header().Set("Allow", "GET, POST, OPTIONS")
		}
		e.admission.Reject(w, r, refusal)
	default:
		p := e.findPlacement(q)
		if e.keepsURL(admission.ViaProxy(r)) {
			p.URL = ""
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(placeResponse{p.Node, p.URL, p.Version}) // fails only if the client has disconnected
	}
}

func (e *core) findPlacement(q placeRequest) Placement {
	if q.Session != "" {
		return e.placer.PlaceSession(q.Tenant, q.Session)
	}
	return e.placer.Place(q.Tenant, q.ResumeToken)
}

// readPlaceRequest reads the parameters from the query or the body. A resume token must be
// sent in the body, because the token is a secret and URLs are often logged.
func readPlaceRequest(w http.ResponseWriter, r *http.Request) (q placeRequest, refusal *admission.Refusal) {
	switch r.Method {
	case http.MethodGet:
		q = placeRequestFromQuery(r.URL.Query())
	case http.MethodPost:
		if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxPlaceBodyBytes)).Decode(&q) != nil {
			return q, refusePlace
		}
	case http.MethodOptions:
		return q, nil
	default:
		return q, refusePlaceMethod
	}
	switch {
	case names.CheckTenant(q.Tenant) != nil:
		return q, admission.RefuseTenant
	case len(q.Session) > maxSessionBytes:
		return q, refusePlace
	}
	return q, nil
}

func placeRequestFromQuery(v url.Values) placeRequest {
	return placeRequest{Tenant: v.Get("tenant"), Session: v.Get("session")}
}

// These refusals are specific to /v1/place. They are not handshake refusals, so they are
// not listed in admission.Refusals or counted in metrics.
var (
	refusePlace       = admission.NewRefusal(400, "bad_request", `invalid request: use GET with the "tenant" and "session" query parameters, or POST a JSON body with the "tenant" and "resume_token" fields`, 0)
	refusePlaceMethod = admission.NewRefusal(405, "method", "method not allowed: use GET or POST", 0)
)
