//go:build slow

package differential

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
)

const (
	tokenSecret = "the secret of the tokens"
	apiKey      = "the key of the HTTP API"
	backendURL  = "BACKEND" // each server replaces this with the URL of its own backend
)

// An object is a JSON object.
type object map[string]any

func (o object) has(key string) bool { return o[key] == true }

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the tests build only valid values
	}
	return string(text)
}

// dice makes the random choices of a configuration or a script.
type dice struct{ *rand.Rand }

func (d dice) chance(percent int) bool { return d.IntN(100) < percent }

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

// config is a configuration of Centrifugo.
type config struct {
	file            object
	prefixes        []string          // of the channels in each namespace
	namespaces      map[string]object // by name
	hasConnectProxy bool
}

func drawConfig(number int) *config {
	d := dice{rand.New(rand.NewPCG(uint64(number), 1))}
	c := &config{
		prefixes:        []string{""},
		namespaces:      map[string]object{"": drawNamespace(d)},
		hasConnectProxy: d.chance(60),
	}
	var named []object
	for i := range 5 {
		n, name := drawNamespace(d), fmt.Sprint("n", i)
		n["name"] = name
		named, c.prefixes, c.namespaces[name] = append(named, n), append(c.prefixes, name+":"), n
	}
	c.namespaces[""]["force_push_join_leave"] = false // the translation asks the operator to list these channels
	connect, refresh := drawProxy(d, "connect"), drawProxy(d, "refresh")
	connect["enabled"], refresh["enabled"] = c.hasConnectProxy, d.chance(25)
	guests := d.IntN(4)
	c.file = object{
		"http_api": object{"key": apiKey},
		"client": object{
			"token":                                 object{"hmac_secret_key": tokenSecret},
			"proxy":                                 object{"connect": connect, "refresh": refresh},
			"allow_anonymous_connect_without_token": guests < 2,
			"disallow_anonymous_connection_tokens":  guests == 2,
			"subscribe_to_user_personal_channel": object{
				"enabled":                    d.chance(30),
				"personal_channel_namespace": "n0",
			},
		},
		"channel": object{
			"proxy":             object{"subscribe": drawProxy(d, "subscribe"), "publish": drawProxy(d, "publish")},
			"without_namespace": c.namespaces[""],
			"namespaces":        named,
		},
		"rpc": object{
			"proxy":             drawProxy(d, "rpc"),
			"without_namespace": object{"proxy_enabled": d.chance(80)},
			"namespaces":        []object{{"name": "cart", "proxy_enabled": true}, {"name": "shut"}},
		},
	}
	return c
}

func drawNamespace(d dice) object {
	n := object{
		"presence":                    d.chance(60),
		"join_leave":                  d.chance(50),
		"force_push_join_leave":       d.chance(40),
		"subscribe_proxy_enabled":     d.chance(25),
		"publish_proxy_enabled":       d.chance(30),
		"allow_user_limited_channels": d.chance(50),
		"allow_subscribe_for_client":  d.chance(80),
	}
	n["allow_subscribe_for_anonymous"] = d.chance(50)
	for _, action := range []string{"publish", "history", "presence"} {
		for _, who := range []string{"client", "subscriber", "anonymous"} {
			n["allow_"+action+"_for_"+who] = d.chance(45)
		}
	}
	if d.chance(70) {
		n["history_size"], n["history_ttl"] = pick(d, 1, 1, 2, 3, 10), pick(d, "60s", "5m", "1h")
		n["force_recovery"], n["allow_recovery"] = d.chance(60), d.chance(30)
	}
	if d.chance(20) {
		n["channel_regex"] = "^[a-z0-9é#,]+$"
	}
	return n
}

func drawProxy(d dice, kind string) object {
	return object{
		"endpoint":                backendURL + "/" + kind,
		"timeout":                 "30s",
		"binary_encoding":         d.chance(25),
		"include_connection_meta": d.chance(50),
		"http_headers":            pick(d, []string{}, []string{"Cookie"}, []string{"cookie", "Authorization"}),
		"emulated_headers":        pick(d, []string{}, []string{"X-Token"}),
		"http": object{
			"static_headers": pick(d, object{}, object{"X-Static": "secret"}),
			"status_to_code_transforms": []object{
				{
					"status_code": 403,
					"to_error":    object{"code": 1403, "message": "forbidden", "temporary": d.chance(50)},
				},
				{"status_code": 401, "to_disconnect": object{"code": 4501, "reason": "log in"}},
			},
		},
	}
}

// namespaceOf returns nil if the channel's namespace is unknown.
func (c *config) namespaceOf(channel string) object {
	if name, _, found := strings.Cut(strings.TrimPrefix(channel, "$"), ":"); found {
		return c.namespaces[name]
	}
	return c.namespaces[""]
}

func historySize(namespace object) int {
	size, _ := namespace["history_size"].(int)
	return size
}

// letsSubscriberRead reports whether a namespace lets a subscriber read "history" or "presence".
func letsSubscriberRead(namespace object, what, user string) bool {
	allows := func(who string) bool { return namespace.has("allow_" + what + "_for_" + who) }
	allowsRole := allows("client") || allows("subscriber")
	allowsUser := user != "" || allows("anonymous")
	return allowsRole && allowsUser
}
