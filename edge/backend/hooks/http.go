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
	template string // the URL, with hookPlaceholder for the name of the hook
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
	// An empty header is not sent. It lets net/http retry if the application closes an idle
	// connection at this moment, as most servers do after a few seconds.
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
		return result{failure: fail(Invalid, "invalid response: the body is larger than %d bytes", maxResponseBytes)}
	}
	return readResponse(r.hook, response, trimBody(body))
}

// readResponse interprets an HTTP response. The member "error" refuses with any status.
func readResponse(hook string, response *http.Response, body []byte) result {
	status := response.StatusCode
	if status/100 == 2 {
		if string(body) == http.StatusText(status) { // the body of res.sendStatus(200) in Express
			body = nil
		}
		return readSuccess(hook, body)
	}
	if d, err := decode(hook, body); err == nil && d.GetError() != nil && status/100 == 4 {
		refuseWithStatus(hook, d.GetError(), status)
		return result{decision: d} // with its cache_ms
	}
	value := readMembers(body)["error"]
	e := readError(value)
	if isStatusName(value, status) {
		e = nil
	}
	switch {
	case status/100 == 4 && e != nil:
		return result{decision: refuseWithStatus(hook, e, status)}
	case status/100 == 4 && !isAmbiguous(status):
		return result{decision: newRefusal(hook, &clientv1.Error{Code: uint32(status)}), hint: explainRejection(response, body)}
	case e != nil && e.Code/100 == 4:
		return result{decision: refuseWithStatus(hook, e, status)}
	case e != nil && e.Code != 0:
		return result{decision: refuseWithStatus(hook, e, status), failure: failStatus(Invalid, response)}
	case isUnavailable(status) && !mayRefuse(body, status):
		return result{failure: failStatus(Unavailable, response)}
	}
	return result{failure: failStatus(Invalid, response)} // the text of an unplanned error is not for clients
}

// isAmbiguous reports whether a 4xx status without an error is more likely to come from a router
// or a proxy than from the hook. The client is then told to retry.
func isAmbiguous(status int) bool {
	return status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

// mayRefuse reports whether a body that has no usable error may still be meant as a refusal.
func mayRefuse(body []byte, status int) bool {
	if _, found := findDuplicateMember(body); found {
		return true
	}
	members := readMembers(body)
	if members == nil { // for example, a PHP warning in front of the JSON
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

// isStatusName reports whether a JSON value is the name of the status, with which Fastify and
// Spring describe their own errors.
func isStatusName(value []byte, status int) bool {
	return strings.EqualFold(string(value), `"`+http.StatusText(status)+`"`)
}

func failStatus(reason Reason, response *http.Response) *Failure {
	status, path := response.StatusCode, response.Request.URL.EscapedPath()
	text := fmt.Sprintf("status %d %s for POST %s", status, http.StatusText(status), path)
	location, _, _ := strings.Cut(response.Header.Get("Location"), "?")
	switch {
	case status/100 == 3 && strings.HasSuffix(location, path+"/"):
		text += ": the application requires a trailing slash, so end hooks.url with /" + hookPlaceholder + "/"
	case status/100 == 3:
		text += fmt.Sprintf(": the redirect to %q is not followed, so hooks.url must be the final address", names.Clip(location))
	case status == http.StatusTooManyRequests:
		text += ": exempt the hooks from the rate limit of the application"
	}
	return fail(reason, "%s", text)
}

// explainRejection returns advice if a 4xx response seems to come from the web framework, which
// has rejected the request before the hook saw it. Otherwise it returns "".
func explainRejection(response *http.Response, body []byte) string {
	const sniffBytes = 64 << 10
	status, text := response.StatusCode, strings.ToLower(string(body[:min(len(body), sniffBytes)]))
	mentions := func(word string) bool { return strings.Contains(text, word) }
	advice := ""
	switch {
	case mentions("allowed_hosts") || mentions("disallowedhost") || mentions("blocked host"):
		advice = "add the host of hooks.url to the allowed hosts of the application"
	case status == 419 || mentions("csrf verification") || mentions("csrf token") || mentions("csrf failed") || mentions("authenticitytoken"): // Laravel uses 419
		advice = "exempt the hooks from the CSRF check"
	case status == http.StatusRequestEntityTooLarge || status == http.StatusRequestHeaderFieldsTooLarge:
		advice = "raise the size limit of the web server for the hooks"
	case status == http.StatusBadRequest || status == http.StatusUnsupportedMediaType || strings.HasPrefix(text, "<"):
		advice = "check the CSRF protection, the allowed hosts (ALLOWED_HOSTS in Django) and hooks.token"
	default:
		return ""
	}
	return fmt.Sprintf("status %d without a JSON error: %s", status, advice)
}
