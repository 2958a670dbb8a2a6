package origin

import "testing"

func TestParse(t *testing.T) {
	for header, want := range map[string]string{ // "" means that the header is rejected
		"https://app.example.org":        "https://app.example.org",
		"https://App.Example.org:443":    "https://app.example.org",
		"http://app.example.org:443":     "http://app.example.org:443",
		"http://127.0.0.1:8000":          "http://127.0.0.1:8000",
		"http://[0:0:0:0:0:0:0:1]:80":    "http://[::1]",
		"https://xn--bcher-kva.example":  "https://xn--bcher-kva.example",
		"null":                           "null",
		"file://":                        "file://",
		"capacitor://localhost":          "capacitor://localhost",
		"chrome-extension://abcdefghijk": "chrome-extension://abcdefghijk",
		"app://":                         "app://",
		"":                               "",
		"app.example.org":                "",
		"https://":                       "",
		"https://a.example/path":         "",
		"https://a.example https://b.ex": "",
		"https://a@b.example":            "",
		"https://a.example?x":            "",
		"https://a.example:x":            "",
		"data:text/html,x":               "",
		"\x1b[2J":                        "",
	} {
		o, ok := Parse(header)
		if ok != (want != "") || ok && o.String() != want {
			t.Errorf("%q: got %v, %v, want %q", header, o, ok, want)
		}
	}
}

// TestSameHost tests the various Host headers that browsers and proxies send for the same
// page.
func TestSameHost(t *testing.T) {
	for _, tt := range []struct {
		page, host string
		want       bool
	}{
		{"https://app.example.org", "app.example.org", true},
		{"https://app.example.org", "APP.example.org", true},
		{"https://app.example.org", "app.example.org:443", true},      // nginx with $host:$server_port
		{"https://app.example.org", "app.example.org:80", true},       // the same, behind a load balancer that terminates TLS
		{"http://app.example.org", "app.example.org:80", true},        //
		{"http://app.example.org:9080", "app.example.org:9080", true}, // nginx with $http_host
		{"http://app.example.org:9080", "app.example.org", true},      // nginx with $host
		{"http://app.example.org:443", "app.example.org:443", true},
		{"http://[::1]:8080", "[::1]:8080", true},
		{"http://[::1]", "[::1]", true},
		{"https://app.example.org", "app.example.org:8443", false},
		{"http://app.example.org:9080", "app.example.org:80", false},
		{"https://app.example.org", "example.org", false},
		{"https://example.org", "app.example.org", false},
		{"https://evil.example", "app.example.org", false},
		{"null", "null", false},
		{"file://", "", false},
	} {
		o, _ := Parse(tt.page)
		if got := o.SameHost(tt.host) || o.SameName(tt.host); got != tt.want {
			t.Errorf("page %s, Host %s: got %v, want %v", tt.page, tt.host, got, tt.want)
		}
	}
}

// TestSamePort verifies that SameHost treats a different port as a different origin. This
// matters when the browser sends credentials automatically.
func TestSamePort(t *testing.T) {
	o, _ := Parse("https://app.example.org:8443")
	if o.SameHost("app.example.org") || !o.SameHost("app.example.org:8443") || !o.SameName("app.example.org") || o.SameName("app.example.org:8443") {
		t.Error("the port of a page does not count")
	}
}

func TestLocal(t *testing.T) {
	for host, want := range map[string]bool{
		"localhost": true, "localhost:5173": true, "LOCALHOST.": true, "my.app.localhost:1": true, "127.0.0.1:80": true, "127.9.9.9": true,
		"[::1]:8080": true, "[::ffff:127.0.0.1]": true, "0.0.0.0:8000": true, "[::]:8000": true,
		"evil.example": false, "localhost.evil.example": false, "notlocalhost": false, "127.0.0.1.evil.example": false, "10.0.0.1": false, "": false,
	} {
		if got := LocalHost(host); got != want {
			t.Errorf("Host %q: got %v, want %v", host, got, want)
		}
		if o, ok := Parse("https://" + host); ok && o.Local() != want {
			t.Errorf("page of %q: got %v, want %v", host, o.Local(), want)
		}
	}
}

func TestRule(t *testing.T) {
	for _, tt := range []struct {
		rule   string
		allows []string
		not    []string
	}{
		{"https://app.example.org", []string{"https://app.example.org"}, []string{"http://app.example.org", "https://app.example.org:8443", "https://x.app.example.org", "null"}},
		{"https://app.example.org:443", []string{"https://app.example.org"}, []string{"https://app.example.org:444"}},
		{"HTTP://App.Example.org:80", []string{"http://app.example.org"}, []string{"https://app.example.org"}},
		{"https://*.example.org", []string{"https://a.example.org", "https://a.b.example.org"}, []string{"https://example.org", "https://badexample.org", "https://a.example.org:8443"}},
		{"https://*.example.org:8443", []string{"https://a.example.org:8443"}, []string{"https://a.example.org"}},
		{"https://Bücher.example", []string{"https://xn--bcher-kva.example"}, []string{"https://bcher.example"}},
		{"https://*.bücher.example:444", []string{"https://a.xn--bcher-kva.example:444"}, []string{"https://xn--bcher-kva.example:444"}},
		{"http://[0::1]:3000", []string{"http://[::1]:3000"}, []string{"http://localhost:3000"}},
		{"file://", []string{"file://"}, []string{"null", "http://localhost"}},
		{"null", []string{"null"}, []string{"file://", "null://x"}},
		{"null://x", []string{"null://x"}, []string{"null"}},
		{"capacitor://localhost", []string{"capacitor://localhost"}, []string{"http://localhost"}},
		{"loopback", []string{"http://localhost:5173", "https://127.0.0.1", "http://[::1]:1", "capacitor://localhost", "http://a.localhost"},
			[]string{"null", "file://", "http://evil.example", "http://192.168.0.2"}},
		{"*", []string{"null", "file://", "https://anything.example:1"}, nil},
	} {
		rule, err := ParseRule(tt.rule)
		if err != nil {
			t.Errorf("%s: %v", tt.rule, err)
			continue
		}
		for want, pages := range map[bool][]string{true: tt.allows, false: tt.not} {
			for _, page := range pages {
				if o, ok := Parse(page); !ok || rule.Allows(o) != want {
					t.Errorf("%s: allows %s is %v, want %v", tt.rule, page, !want, want)
				}
			}
		}
	}
	if (Rule{}).Allows(Origin{}) {
		t.Error("the zero rule allows the zero origin")
	}
}

// TestRuleAdvice verifies that a rule that cannot match any page is rejected with an error
// that suggests a valid rule.
func TestRuleAdvice(t *testing.T) {
	for rule, want := range map[string]string{
		"app.example.org":              "scheme://host[:port], such as https://app.example.org",
		"*.example.org/":               "scheme://host[:port], such as https://*.example.org",
		"localhost:5173":               "scheme://host[:port], such as http://localhost:5173",
		"":                             "scheme://host[:port], such as https://app.example.org",
		"nobody here":                  "scheme://host[:port], such as https://app.example.org",
		"https://app.example.org/":     "https://app.example.org without a path, because browsers do not send the path",
		"https://app.example.org/a?b":  "https://app.example.org without a path, because browsers do not send the path",
		"file:///home/ann/index.html":  "file:// without a path, because browsers do not send the path",
		"wss://app.example.org":        "https://app.example.org (the origin of the web page, not the WebSocket URL)",
		"ws://localhost:3000":          "http://localhost:3000 (the origin of the web page, not the WebSocket URL)",
		"http://localhost:*":           errStar.Error(),
		"https://a.*.example.org":      errStar.Error(),
		"https://*":                    errStar.Error(),
		"https://*.127.0.0.1":          errStar.Error(),
		"https://":                     "scheme://host[:port], such as https://app.example.org",
		"https://ann@app.example.org":  "scheme://host[:port], such as https://app.example.org",
		"https://app.example.org:x":    "scheme://host[:port], such as https://app.example.org",
		"https://app.example.org:0":    "an origin with a port between 1 and 65535",
		"https://app.example.org:8e99": "scheme://host[:port], such as https://app.example.org",
		"http://127.1":                 "an origin with all four numbers of the IPv4 address, such as http://127.0.0.1",
	} {
		if _, err := ParseRule(rule); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %q", rule, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("https://app.example.org:443")
	f.Add("null")
	f.Add("a://::0")
	f.Fuzz(func(t *testing.T, s string) {
		o, ok := Parse(s)
		if !ok {
			return
		}
		if again, ok := Parse(o.String()); !ok || again != o {
			t.Errorf("%q is %q, which is %q, %v", s, o, again, ok)
		}
	})
}

func TestIsFromBrowser(t *testing.T) {
	for header, want := range map[string]bool{
		"https://app.example.org":                     true,
		"http://[::1]:8080":                           true,
		"https://a{b.example.org":                     true, // net/url rejects this host, but browsers accept it
		"https://a,b.example.org":                     true,
		"https://a.example.org https://b.example.org": true,
		"null, null":                                  true,
		"chrome-extension://abc":                      true,
		"file://":                                     true,
		"null":                                        true,
		"":                                            false,
		"localhost":                                   false,
		"192.0.2.1:8080":                              false,
		"Charger 1.0":                                 false,
		"https://code.example.org/someone/Library":   false,
		"wss://ws.example.org":                       false,
		"WS://ws.example.org:8080":                   false,
		"wss://ws.example.org, https://evil.example": true,
		"ws://ws.example.org/":                       false,
	} {
		if got := IsFromBrowser(header); got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
}
