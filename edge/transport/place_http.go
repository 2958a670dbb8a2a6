package transport

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// placePath is where clients ask for the home of a session before they
// connect.
const placePath = "/v1/place"

// healthPath is where balancers ask whether the node delivers.
const healthPath = admission.WebSocketPath + names.Reserved

const (
	maxSessionBytes   = 128      // of a session id in a query
	maxPlaceBodyBytes = 16 << 10 // of a question with a resume token
)

// elsewhere answers a handshake whose query names a session that lives on
// another node, for clients that follow redirects.
func (e *core) elsewhere(req *admission.Request) *admission.Refusal {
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
	return admission.RefuseMoved.At(p.URL)
}

// redirection returns the frames for a client whose session lives elsewhere.
func redirection(s *pendingConn, to Placement) []byte {
	row := cause.Of(cause.Moved)
	return message.Goodbye(s.Protocol, &clientv1.Disconnect{Code: uint32(row.Code), Reason: row.Name, Reconnect: row.Reconnect(), Url: to.URL}, row.Name)
}

// NotFound answers admission.RefuseNotFound to what a Config.Fallback does not serve.
var NotFound http.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { admission.RefuseNotFound.Answer(w) })

// handler is what the HTTP server of an engine serves.
func (e *core) handler() http.Handler {
	next := e.config.Fallback
	if next == nil {
		next = NotFound
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == placePath && e.placer != nil:
			e.answerPlace(w, r)
		case r.URL.Path == healthPath:
			e.answerHealth(w)
		case strings.HasPrefix(r.URL.Path, admission.WebSocketPath):
			e.events.ServeHTTP(w, r)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// answerHealth serves /ws/health to balancers that do not speak WebSocket.
func (e *core) answerHealth(w http.ResponseWriter) {
	if refusal := e.healthRefusal(); refusal != nil {
		refusal.Answer(w)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	io.WriteString(w, "OK\n") // an error means that the client is gone
}

// question is the body of POST /v1/place.
type question struct {
	Tenant      string `json:"tenant"`
	Session     string `json:"session"`
	ResumeToken string `json:"resume_token"`
}

// placed is its answer.
type placed struct {
	Node    string `json:"node"`
	URL     string `json:"url"`
	Version uint64 `json:"version"`
}

// answerPlace serves GET and POST /v1/place: whether a page may ask is
// edge.origins' business, as with a handshake.
func (e *core) answerPlace(w http.ResponseWriter, r *http.Request) {
	if !e.admission.AllowPage(w, r) {
		return
	}
	q, refusal := readQuestion(w, r)
	switch {
	case r.Method == http.MethodOptions:
		admission.AnswerPreflight(w, r)
	case refusal != nil:
		if refusal == refusePlaceMethod {
			w.Header().Set("Allow", "GET, POST, OPTIONS")
		}
		refusal.Answer(w)
	default:
		p := e.find(q)
		if e.keepsURL(admission.ViaProxy(r)) {
			p.URL = ""
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(placed{p.Node, p.URL, p.Version}) // an error means that the client has gone
	}
}

func (e *core) find(q question) Placement {
	if q.Session != "" {
		return e.placer.PlaceSession(q.Tenant, q.Session)
	}
	return e.placer.Place(q.Tenant, q.ResumeToken)
}

// readQuestion reads what is asked, from the query or from the body: a resume
// token is a secret, which a URL would leave in logs.
func readQuestion(w http.ResponseWriter, r *http.Request) (q question, refusal *admission.Refusal) {
	switch r.Method {
	case http.MethodGet:
		q = fromQuery(r.URL.Query())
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

func fromQuery(v url.Values) question {
	return question{Tenant: v.Get("tenant"), Session: v.Get("session")}
}

// Refusals of /v1/place only. They are answers of an HTTP service and not of a
// handshake, so they are not counted among Refusals.
var (
	refusePlace       = admission.NewRefusal(400, "bad_request", `want ?tenant=&session=, or a JSON body with "tenant" and "resume_token"`, 0)
	refusePlaceMethod = admission.NewRefusal(405, "method", "use GET or POST", 0)
)
