package bench

import (
	"strings"
	"testing"
	"time"
)

func goodOptions() options {
	return options{conns: 1, duration: time.Second, bursts: []int{1}, payload: 128, window: 1,
		protocol: "proto", engine: "auto", format: "table", tolerance: time.Second}
}

func TestValidate(t *testing.T) {
	if err := goodOptions().validate(); err != nil {
		t.Errorf("good: %v", err)
	}
	for flag, edit := range map[string]func(*options){
		"conns":        func(o *options) { o.conns = 0 },
		"payload":      func(o *options) { o.payload = 3 },
		"rate":         func(o *options) { o.rate = -1 },
		"window":       func(o *options) { o.window = 0 },
		"duration":     func(o *options) { o.duration = time.Hour },
		"loss-timeout": func(o *options) { o.tolerance = 0 },
		"bursts":       func(o *options) { o.bursts = []int{0} },
		"protocol":     func(o *options) { o.protocol = "xml" },
		"engine":       func(o *options) { o.engine = "uring" },
		"output":       func(o *options) { o.format = "yaml" },
		"compare":      func(o *options) { o.other = "nginx" },
		"stall":        func(o *options) { o.stall = "1" },
	} {
		o := goodOptions()
		edit(&o)
		if err := o.validate(); err == nil || !strings.Contains(err.Error(), "--"+flag) {
			t.Errorf("%s: got %v, want an error that names the flag", flag, err)
		}
	}
	o := goodOptions()
	o.bursts = nil
	if err := o.validate(); err == nil {
		t.Error("no bursts: no error")
	}
	o = goodOptions()
	o.conns = maxConns
	if err := o.validate(); err == nil || !strings.Contains(err.Error(), "open file limit") {
		t.Errorf("more connections than files: got %v", err)
	}
}

func TestStallShare(t *testing.T) {
	for _, c := range []struct {
		stall       string
		conns, want int
	}{{"1%", 1000, 10}, {"1%", 1001, 11}, {"0.5%", 1000, 5}, {"1%", 2, 1}, {"50%", 3, 2}} {
		o := goodOptions()
		o.stall, o.conns = c.stall, c.conns
		if err := o.validateStall(); err != nil && pollOffered {
			t.Errorf("%s of %d: %v", c.stall, c.conns, err)
		} else if got := o.stallCount(); got != c.want {
			t.Errorf("%s of %d: got %d, want %d", c.stall, c.conns, got, c.want)
		}
	}
	for _, bad := range []string{"%", "0%", "-1%", "51%", "NaN%", "1", "one%"} {
		o := goodOptions()
		o.stall = bad
		if _, err := o.stallShare(); err == nil {
			t.Errorf("%q: no error", bad)
		}
	}
	o := goodOptions()
	o.stall, o.conns, o.engine = "1%", 10, "goroutine"
	if err := o.validateStall(); err == nil {
		t.Error("goroutine engine: no error")
	}
	o.conns, o.engine = 1, "auto"
	if err := o.validateStall(); err == nil {
		t.Error("nobody reads: no error")
	}
}

func TestResolve(t *testing.T) {
	for _, good := range []string{"ws://127.0.0.1:1/ws/demo", "ws://[::1]/ws/demo", "wss://127.0.0.1/ws/demo"} {
		if _, _, err := resolve(t.Context(), good, false); err != nil {
			t.Errorf("%s: %v", good, err)
		}
	}
	for bad, want := range map[string]string{
		"http://127.0.0.1/ws/demo": "must have the form ws://",
		"ws:///ws/demo":            "must have the form ws://",
		"ws://127.0.0.1/chat":      "/ws/<tenant>",
		"ws://127.0.0.1/ws/a.b":    "tenant",
		"ws://127.0.0.1/ws/health": "reserved",
		"ws://192.0.2.1/ws/demo":   "--i-own-this-target",
		"ws://127.0.0.1:x/ws/demo": "port",
	} {
		if _, _, err := resolve(t.Context(), bad, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", bad, err, want)
		}
	}
	if _, addr, err := resolve(t.Context(), "ws://192.0.2.1/ws/demo", true); err != nil || addr.Port() != 80 {
		t.Errorf("owned: got %v, %v", addr, err)
	}
}
