package names

import "testing"

// TestRedactURLs verifies that secrets are masked in both valid and malformed URLs.
func TestRedactURLs(t *testing.T) {
	for url, want := range map[string]string{
		"nats://127.0.0.1:4222":                            "nats://127.0.0.1:4222",
		"nats://app:hunter2@127.0.0.1:4222":                "nats://app:xxxxx@127.0.0.1:4222",
		"nats://hunter2@a:4222":                            "nats://xxxxx@a:4222", // a user name without a password is a token
		"nats://ann:hunter2@a:4222, tls://bob:hunter2@b:1": "nats://ann:xxxxx@a:4222,tls://bob:xxxxx@b:1",
		"nats://app:hunt@er2@a:4222":                       "nats://app:xxxxx@a:4222",
		"nats://app:hunt/er2?@a:4222":                      "nats://app:xxxxx@a:4222",
		"nats://app:hunt,er2@a:4222":                       "nats://app:xxxxx,xxxxx@a:4222",
		"natss://app:hunter2@a:bad":                        "natss://app:xxxxx@a:bad",
		"app:hunter2@a:4222":                               "app:xxxxx@a:4222",
		"https://idp.example.org/keys?token=hunter2":       "https://idp.example.org/keys?xxxxx",
		"tls://[::1]:4222":                                 "tls://[::1]:4222",
		"tls://[::1]":                                      "tls://[::1]",
		"127.0.0.1:4222":                                   "127.0.0.1:4222",
		"":                                                 "",
	} {
		if got := RedactURLs(url); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}
