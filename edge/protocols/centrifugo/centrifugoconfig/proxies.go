package centrifugoconfig

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"hawser/edge/backend/hooks"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/textfile"
)

// proxy is an item of centrifugo.proxies.
type proxy struct {
	kind       string
	at         proxyPaths
	options    fields
	namespaces []string
}

// proxyPaths locates the settings of a proxy. The fields "own" and "shared" are prefixes.
type proxyPaths struct{ own, shared, statuses string }

func (t *translation) isGranular() bool { return !t.isV6 && t.flag("granular_proxy_mode") }

// locate finds the proxy that the setting namePath selects. In version 6, the default proxy is in
// the given section.
func (t *translation) locate(kind, section, namePath string) proxyPaths {
	statuses := t.path("http.", "http_") + "status_to_code_transforms"
	name := t.text(namePath)
	isDefault := name == "" || name == "default"
	switch {
	case t.isV6 && isDefault:
		return proxyPaths{section, section, section + statuses}
	case !t.isV6 && !t.isGranular():
		return proxyPaths{"proxy_" + kind + "_", "proxy_", "proxy_http_status_code_transforms"}
	default:
		for _, prefix := range t.items("proxies") {
			if t.text(prefix+"name") == name {
				return proxyPaths{prefix, prefix, prefix + statuses}
			}
		}
		return proxyPaths{own: namePath + "."}
	}
}

// useClientProxy adds the connect or refresh proxy. It returns false if the proxy is enabled but unusable.
func (t *translation) useClientProxy(kind string) bool {
	section, namePath := "client.proxy."+kind+".", t.path("", kind+"_proxy_name")
	enabled := t.isSet("proxy_" + kind + "_endpoint")
	if t.isV6 {
		enabled = t.flag(section + "enabled")
	} else if t.isGranular() {
		enabled = t.isSet(namePath)
	}
	if !enabled {
		return true
	}
	return t.use(kind, t.locate(kind, section, namePath))
}

func (t *translation) useChannelProxy(kind, namespace, prefix string) (enabled, usable bool) {
	namePath := prefix + kind + "_proxy_name"
	isNamed := t.text(namePath) != ""
	isEnabledByName := !t.isV6 && isNamed
	enabled = t.flag(prefix+t.path(kind+"_proxy_enabled", "proxy_"+kind)) || isEnabledByName
	if !enabled {
		return false, false
	}
	return true, t.use(kind, t.locate(kind, "channel.proxy."+kind+".", namePath), namespace)
}

func (t *translation) translateRPC() {
	if !t.isV6 && !t.isGranular() {
		if t.isSet("proxy_rpc_endpoint") {
			t.use("rpc", t.locate("rpc", "", ""))
		}
		return
	}
	rpc := t.path("rpc.", "rpc_")
	hasUsualBoundary := t.requireDefault(rpc+"namespace_boundary", ":",
		"the RPC proxies are left out; add them to centrifugo.proxies")
	if hasUsualBoundary {
		t.eachNamespace(rpc+"namespaces", t.path("rpc.without_namespace.", ""), func(name, prefix string) {
			namePath := prefix + t.path("proxy_name", "rpc_proxy_name")
			isEnabled := t.text(namePath) != "" // in version 5, the name enables the proxy
			if t.isV6 {
				isEnabled = t.flag(prefix + "proxy_enabled")
			}
			if isEnabled {
				t.use("rpc", t.locate("rpc", "rpc.proxy.", namePath), name)
			}
		})
	}
}

// use adds a proxy, or adds namespaces to it. It returns false if hawser cannot call the proxy.
func (t *translation) use(kind string, at proxyPaths, namespaces ...string) bool {
	for _, p := range t.proxies {
		if p.kind == kind && p.at == at {
			p.namespaces = append(p.namespaces, namespaces...)
			return true
		}
	}
	u, err := url.Parse(t.text(at.own + "endpoint"))
	if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) || u.Hostname() == "" {
		t.block(at.own+"endpoint", "not an HTTP URL, so the requests that need this proxy are refused; "+
			"serve the proxy over HTTP, and translate again")
		return false
	}
	p, static := &proxy{kind: kind, at: at, namespaces: namespaces}, t.staticHeaders(at, u.User)
	u.User = nil
	p.options.add("type", word(kind))
	p.options.add("url", u.String())
	timeout := clamp(t, at.own+"timeout", "the proxy's timeout", cmp.Or(t.duration(at.own+"timeout"), time.Second),
		10*time.Millisecond, time.Minute)
	p.options.add("timeout", word(textfile.Duration(timeout)))
	p.options.add("headers", t.headerNames(at.shared+"http_headers"))
	if t.isV6 {
		p.options.add("emulated_headers", t.headerNames(at.shared+"emulated_headers"))
	}
	p.options.add("static_headers", static)
	p.options.add("binary", t.flag(at.shared+"binary_encoding"))
	p.options.add("include_meta", t.flag(at.shared+"include_connection_meta"))
	concurrency := t.number(t.path("client.", "client_") + "concurrency")
	isOrderedKind := kind == "publish" || kind == "rpc"
	p.options.add("concurrent", concurrency > 1 && isOrderedKind)
	p.options.add("statuses", t.translateStatuses(at.statuses))
	t.proxies = append(t.proxies, p)
	return true
}

func (t *translation) staticHeaders(at proxyPaths, user *url.Userinfo) (lines []string) {
	if password, _ := user.Password(); user != nil {
		lines = append(lines,
			"Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	path := at.shared + t.path("http.static_headers", "static_http_headers")
	headers := t.textMap(path)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if strings.Contains(headers[name], "${") {
			t.block(path,
				"a header refers to a variable that has no value here; write the value into the proxy's static_headers")
		}
		lines = append(lines, http.CanonicalHeaderKey(name)+": "+headers[name])
	}
	return lines
}

// headerNames returns the valid names in a list. Centrifugo accepts other names, but never finds such a header.
func (t *translation) headerNames(path string) (names []string) {
	for i, name := range t.list(path) {
		if err := hooks.CheckHeader(name); err != nil {
			t.note(path, fmt.Sprintf("item %d was left out; it %v", i+1, err))
		} else {
			names = append(names, name)
		}
	}
	return names
}

func (t *translation) translateStatuses(path string) (all []string) {
	for _, prefix := range t.items(path) {
		action, code, text := "error", t.number(prefix+"to_error.code"), t.text(prefix+"to_error.message")
		if code == 0 {
			action = "disconnect"
			code = t.number(prefix + "to_disconnect.code")
			text = t.text(prefix + "to_disconnect.reason")
		} else if t.flag(prefix + "to_error.temporary") {
			action = "temporary"
		}
		line := fmt.Sprintf("%d %s %d %s", t.number(prefix+"status_code"), action, code, text)
		if _, _, ok := centrifugoproxy.ParseStatus(line); ok {
			all = append(all, line)
		} else {
			t.note(prefix+"status_code", "not translated, so the status counts as a failure")
		}
	}
	return all
}
