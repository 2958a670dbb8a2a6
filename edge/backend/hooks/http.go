package hooks

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// httpCaller sends requests as JSON over HTTP.
type httpCaller struct {
	client   observedClient
	template string // the URL, with hookPlaceholder in place of the hook's name
	token    string
}

func newHTTPCaller(client observedClient, base, token string) *httpCaller {
	template := strings.ReplaceAll(base, url.PathEscape(hookPlaceholder), hookPlaceholder)
	if !strings.Contains(template, hookPlaceholder) {
		template = strings.TrimSuffix(template, "/") + "/" + hookPlaceholder
	}
	return &httpCaller{client, template, token}
}

// call implements caller.
func (h *httpCaller) call(ctx context.Context, r *request) result {
	x := &r.exchange
	post, err := http.NewRequestWithContext(x.observe(ctx), http.MethodPost, strings.ReplaceAll(h.template, hookPlaceholder, r.hook),
		bytes.NewReader(codec.AppendMessage(nil, r.message)))
	if err != nil {
		return result{failure: &Failure{Invalid, err}}
	}
	post.Header.Set("User-Agent", "hawser")
	setHeaders(ctx, post.Header, r, h.token)
	post.Header.Set("Content-Type", "application/json")
	// An Idempotency-Key header without values is not sent, but it makes net/http treat the
	// request as idempotent. The request is then retried if the backend closes an idle
	// connection just as the request is being sent. Most servers close idle connections
	// after a few seconds.
	post.Header["Idempotency-Key"] = []string{}
	response, err := h.client.Do(post)
	if err != nil {
		return result{failure: x.classify(ctx, err)}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return result{failure: x.classify(ctx, err)}
	case len(body) > maxResponseBytes:
		return result{failure: newFailure(Invalid, "invalid response: the body is larger than %d bytes", maxResponseBytes)}
	}
	return readResponse(r.hook, response, trimBody(body))
}

// readResponse interprets an HTTP response. If the body contains an "error" field, the
// request is denied regardless of the status code.
func readResponse(hook string, response *http.Response, body []byte) result {
	status := response.StatusCode
	if status/100 == 2 {
		if string(body) == http.StatusText(status) { // Express sends this body for res.sendStatus(200)
			body = nil
		}
		return readSuccess(hook, body)
	}
	if d, err := decode(hook, body); err == nil && d.GetError() != nil && status/100 == 4 {
		denyWithStatus(hook, d.GetError(), status)
		return result{decision: d} // keep the decoded decision, including its cache_ms
	}
	value := readMembers(body)["error"]
	e := readError(value)
	if isStatusName(value, status) {
		e = nil
	}
	switch {
	case status/100 == 4 && e != nil:
		return result{decision: denyWithStatus(hook, e, status)}
	case status/100 == 4 && !isAmbiguous(status):
		return result{decision: newDenial(hook, &clientv1.Error{Code: uint32(status)}), hint: explainRejection(response, body)}
	case e != nil && e.Code/100 == 4:
		return result{decision: denyWithStatus(hook, e, status)}
	case e != nil && e.Code != 0:
		return result{decision: denyWithStatus(hook, e, status), failure: failStatus(Invalid, response)}
	case isUnavailable(status) && !mayBeDenial(body, status):
		return result{failure: failStatus(Unavailable, response)}
	}
	return result{failure: failStatus(Invalid, response)} // do not show the text of an unexpected error to clients
}

// isAmbiguous reports whether a 4xx status without an error body is more likely to come
// from a router or a proxy than from the hook handler. In that case, the client receives a
// temporary error.
func isAmbiguous(status int) bool {
	return status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

// mayBeDenial reports whether a body without a usable "error" field might still be intended
// as a denial.
func mayBeDenial(body []byte, status int) bool {
	if _, found := findDuplicateMember(body); found {
		return true
	}
	members := readMembers(body)
	if members == nil { // invalid JSON, such as JSON that is preceded by a PHP warning
		return bytes.Contains(body, []byte(`{"error"`)) || string(body) == "false"
	}
	for name, value := range members {
		isVerdict, approves := readVerdict(name, value)
		if isVerdict && !approves || strings.HasPrefix(strings.ToLower(name), "er") && string(value) != "null" && !isStatusName(value, status) {
			return true
		}
	}
	return false
}

// isStatusName reports whether a JSON value is the standard text for the HTTP status.
// Fastify and Spring put that text in the "error" field of their own error responses.
func isStatusName(value []byte, status int) bool {
	return strings.EqualFold(string(value), `"`+http.StatusText(status)+`"`)
}

func failStatus(reason Reason, response *http.Response) *Failure {
	status, path := response.StatusCode, response.Request.URL.EscapedPath()
	text := fmt.Sprintf("status %d %s for POST %s", status, http.StatusText(status), path)
	location, _, _ := strings.Cut(response.Header.Get("Location"), "?")
	switch {
	case status/100 == 3 && strings.HasSuffix(location, path+"/"):
		text += "; the backend requires a trailing slash, so hooks.url must end with /" + hookPlaceholder + "/"
	case status/100 == 3:
		text += fmt.Sprintf("; redirects are not followed, so set hooks.url to the final address (the backend redirected to %q)", names.Clip(location))
	case status == http.StatusTooManyRequests:
		text += "; exempt the hook endpoints from the backend's rate limit"
	}
	return newFailure(reason, "%s", text)
}

// explainRejection returns advice for the operator if a 4xx response appears to come from
// the web framework and not from the hook handler. Otherwise it returns "".
func explainRejection(response *http.Response, body []byte) string {
	const sniffBytes = 64 << 10
	status, text := response.StatusCode, strings.ToLower(string(body[:min(len(body), sniffBytes)]))
	mentions := func(word string) bool { return strings.Contains(text, word) }
	advice := ""
	switch {
	case mentions("allowed_hosts") || mentions("disallowedhost") || mentions("blocked host"):
		advice = "add the host of hooks.url to the backend's allowed hosts"
	case status == 419 || mentions("csrf verification") || mentions("csrf token") || mentions("csrf failed") || mentions("authenticitytoken"): // Laravel uses 419
		advice = "exempt the hook endpoints from the backend's CSRF check"
	case status == http.StatusRequestEntityTooLarge || status == http.StatusRequestHeaderFieldsTooLarge:
		advice = "raise the web server's request size limit for the hook endpoints"
	case status == http.StatusBadRequest || status == http.StatusUnsupportedMediaType || strings.HasPrefix(text, "<"):
		advice = "check that hooks.token is correct and that the request is not blocked by the backend's CSRF protection or allowed hosts (ALLOWED_HOSTS in Django)"
	default:
		return ""
	}
	return fmt.Sprintf("status %d without a JSON error: %s", status, advice)
}
