package sse

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"

	"hawser/edge/transport/admission"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// maxFollowed limits the number of channels in a GET request, because every event ID
// includes the position of each channel.
const maxFollowed = 16

var refuseFilter = admission.NewRefusal(400, "bad_request", `the "filter" parameter must be a JSON object, such as {"region":"eu"}`, 0)

// serveReadOnlyStream serves a GET request with a read-only event stream of the requested
// channels.
func (s *Server) serveReadOnlyStream(w http.ResponseWriter, r *http.Request, tenant string) {
	query := r.URL.Query()
	if refusal := checkQuery(query); refusal != nil {
		s.admission.Reject(w, r, refusal)
		return
	}
	options, ok := readOptions(query)
	if !ok {
		s.admission.Reject(w, r, refuseFilter)
		return
	}
	// EventSource polyfills send the last event ID as a query parameter, and so do web
	// pages that reopen an event stream themselves. The Last-Event-ID header takes
	// precedence, because an EventSource reuses its original URL and sends newer IDs in
	// that header.
	lastID := cmp.Or(r.Header.Get("Last-Event-ID"), query.Get("lastEventId"), query.Get("lastEventID"))
	if final, found := readFinalCause(lastID); found {
		refusalOfCause(final).Respond(w)
		return
	}
	f := newFollower(query["channel"], options, lastID)
	f.namedEvents = query.Get("namedEvents") == "true"
	s.serve(w, r, tenant, f.firstCommands(), f)
}

// readOptions reads the "recover" and "filter" parameters, which apply to every channel. The
// options are nil if both are absent.
func readOptions(query url.Values) (options *clientv1.Subscribe, ok bool) {
	if !query.Has("filter") && !query.Has("recover") {
		return nil, true
	}
	filter := cmp.Or(query.Get("filter"), "null")
	if !json.Valid([]byte(filter)) {
		return nil, false
	}
	messages, err := codec.DecodeClient(codec.JSON, []byte(`{"subscribe":{"filter":`+filter+`}}`))
	if err != nil || messages[0].GetSubscribe() == nil {
		return nil, false
	}
	options = messages[0].GetSubscribe()
	options.Recover = query.Get("recover")
	return options, true
}
