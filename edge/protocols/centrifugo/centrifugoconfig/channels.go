package centrifugoconfig

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/textfile"
)

// These are the limits of a channel rule.
const (
	minHistoryAge, maxHistoryAge = 2 * time.Minute, 720 * time.Hour
	maxHistoryMessages           = 100_000
)

var namespaceName = regexp.MustCompile(`^[-a-zA-Z0-9_.]+$`)

// eachNamespace calls f for each item of a list of namespaces, and then for the options of the
// names without a namespace.
func (t *translation) eachNamespace(list, without string, f func(name, prefix string)) {
	seen := map[string]bool{}
	for _, prefix := range t.items(list) {
		name := t.text(prefix + "name")
		if !namespaceName.MatchString(name) || seen[name] {
			t.fail(prefix+"name", "a unique name of letters, digits, hyphens, underscores and dots")
		}
		seen[name] = true
		f(name, prefix)
	}
	f("", without)
}

// requireDefault reports whether a setting is absent or has the given value. If not, it adds a note.
func (t *translation) requireDefault(path, value, consequence string) bool {
	if t.value(path) == nil || t.text(path) == value {
		return true
	}
	t.block(path, fmt.Sprintf("only %q is supported, so %s", value, consequence))
	return false
}

func (t *translation) translateChannels() {
	hasUsualNames := true
	for _, s := range [][2]string{
		{"private_prefix", "$"}, {"namespace_boundary", ":"}, {"user_boundary", "#"}, {"user_separator", ","},
	} {
		path := t.path("channel.", "channel_") + s[0]
		isUsual := t.requireDefault(path, s[1], "all channels are closed; write the rules by hand")
		hasUsualNames = hasUsualNames && isUsual
	}
	if !hasUsualNames {
		t.addRules("", fields{{"subscribe", "refuse"}})
		return
	}
	t.eachNamespace(t.path("channel.", "")+"namespaces", t.path("channel.without_namespace.", ""), t.translateNamespace)
	if t.hasPersonalChannel() {
		t.centrifugo.add("personal_prefix",
			strings.TrimPrefix(t.text(t.path(personalSection, "user_")+"personal_channel_namespace")+":#", ":"))
	}
}

const personalSection = "client.subscribe_to_user_personal_channel."

func (t *translation) hasPersonalChannel() bool {
	return t.flag(t.path(personalSection+"enabled", "user_subscribe_to_personal"))
}

func patternsOf(namespace string) []string {
	if namespace == "" {
		return []string{">"}
	}
	return []string{namespace + ":*", "$" + namespace + ":*"}
}

func (t *translation) addRules(namespace string, options fields) {
	for _, pattern := range patternsOf(namespace) {
		var rule fields
		rule.add("pattern", pattern)
		t.rules = append(t.rules, append(rule, options...))
	}
}

// isTranslatable reports whether hawser can enforce all restrictions on a namespace's subscribers.
func (t *translation) isTranslatable(prefix string) bool {
	paths := []string{prefix + "subscribe_cel", prefix + "publish_cel", prefix + "history_cel", prefix + "presence_cel",
		prefix + t.path("subscribe_stream_proxy_enabled", "proxy_subscribe_stream")}
	if !t.isV6 {
		paths = append(paths, prefix+"subscribe_stream_proxy_name")
	}
	if t.text(prefix+"subscription_type") != "stream" {
		paths = append(paths, prefix+"subscription_type")
	}
	return !t.blockIfSet("not supported, so the namespace is closed; use a subscribe proxy or subscription tokens, "+
		"and write its rules by hand",
		paths...)
}

func (t *translation) translateNamespace(name, prefix string) {
	entry := fields{{"name", fmt.Sprintf("%q", name)}}
	if !t.isTranslatable(prefix) {
		t.namespaces = append(t.namespaces, entry)
		t.addRules(name, fields{{"subscribe", "refuse"}})
		return
	}
	allow, mayPublish := t.translatePermissions(name, prefix)
	expression := t.text(prefix + "channel_regex")
	if _, err := regexp.Compile(expression); err != nil {
		t.fail(prefix+"channel_regex", "a regular expression")
	}
	entry.add("allow", allow)
	entry.add("channel_regex", expression)
	t.namespaces = append(t.namespaces, entry)

	rule := fields{{"subscribe", "app"}}
	if mayPublish {
		rule = append(rule, fields{{"publish", "app"}, {"publish_to", "channel"}, {"sender", "true"}}...)
	}
	hasPresence, hasEvents := t.flag(prefix+"presence"), t.flag(prefix+"join_leave")
	if forces := t.flag(prefix+"force_push_join_leave") && hasEvents; forces && name == "" && len(t.namespaces) > 1 {
		t.block(prefix+"force_push_join_leave",
			"not translated; list these channels in centrifugo.force_push_join_leave")
	} else if forces {
		t.joinLeave = append(t.joinLeave, patternsOf(name)...)
	}
	rule.add("presence", hasPresence || hasEvents)
	t.addRules(name, append(rule, t.translateHistory(prefix, allow)...))
}

// translatePermissions returns the entries of centrifugo.namespaces[].allow, and adds the namespace's proxies.
func (t *translation) translatePermissions(name, prefix string) (allow []string, mayPublish bool) {
	forcesRecovery := t.flag(prefix + "force_recovery")
	for _, permission := range centrifugoproxy.Permissions {
		isForced := permission == "recovery" && forcesRecovery
		if t.flag(prefix+"allow_"+permission) || isForced {
			allow = append(allow, permission)
		}
	}
	drop := func(action string) {
		allow = slices.DeleteFunc(allow, func(p string) bool { return strings.HasPrefix(p, action) })
	}
	if t.text(prefix+"force_recovery_mode") == "cache" {
		t.block(prefix+"force_recovery_mode",
			`not supported; add "recovery" to the namespace to let clients recover all missed publications`)
		drop("recovery")
	}
	if !t.flag(prefix + "presence") { // join_leave alone does not reveal the list of members
		t.noteIfSet("not translated, because presence is off", prefix+"allow_presence_for_client",
			prefix+"allow_presence_for_subscriber")
		drop("presence")
	}
	t.noteIfSet("a client must subscribe before it can read", prefix+"allow_history_for_client",
		prefix+"allow_presence_for_client")
	t.blockIfSet("not supported, so subscriptions end when they expire; refresh them with subscription tokens, "+
		"or omit expire_at",
		prefix+t.path("sub_refresh_proxy_enabled", "proxy_sub_refresh"))
	for _, always := range []string{"force_positioning", "allow_positioning", "allow_tags_filter"} {
		t.flag(prefix + always)
	}
	hasSubscribeProxy, _ := t.useChannelProxy("subscribe", name, prefix)
	if hasSubscribeProxy {
		drop("subscribe")
	}
	enabled, mayPublish := t.useChannelProxy("publish", name, prefix)
	if enabled {
		drop("publish")
	}
	mayPublish = mayPublish || slices.Contains(allow, "publish_for_client") ||
		slices.Contains(allow, "publish_for_subscriber")
	if !mayPublish {
		return allow, false
	}
	checksFormat := t.blockIfSet("hawser does not check the format, so clients cannot publish; "+
		`add "publish: app, publish_to: channel" to the rule to accept that`,
		prefix+"publication_data_format", "channel.publication_data_format")
	return allow, !checksFormat
}

func (t *translation) translateHistory(prefix string, allow []string) (rule fields) {
	size, age := t.number(prefix+"history_size"), t.duration(prefix+"history_ttl")
	switch {
	case size <= 0 || age <= 0:
		return nil
	case age < minHistoryAge &&
		slices.ContainsFunc(allow, func(p string) bool { return p == "recovery" || strings.HasPrefix(p, "history") }):
		t.note(prefix+"history_ttl",
			"raised to the minimum of 2m, so clients can read and recover publications for that long")
		age = minHistoryAge
	}
	size = clamp(t, prefix+"history_size", "history_messages", size, 1, maxHistoryMessages)
	age = clamp(t, prefix+"history_ttl", "history_age", age, minHistoryAge, maxHistoryAge)
	return fields{{"class", "history"}, {"history_messages", fmt.Sprint(size)}, {"history_age", textfile.Duration(age)}}
}
