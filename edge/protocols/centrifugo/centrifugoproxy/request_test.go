package centrifugoproxy

import (
	"bytes"
	"testing"
)

func TestGuestHasAnEmptyUser(t *testing.T) {
	for _, kind := range []Kind{Connect, Refresh, Subscribe, Publish, RPC} {
		body, _ := (&Proxy{Kind: kind}).encode(Request{})
		if bytes.Contains(body, []byte(`"user":""`)) == (kind == Connect) {
			t.Errorf("got the %s request %s, want an empty user in all requests except connect", kind, body)
		}
	}
}

// A protobuf client can send any bytes as data, and any text as a header.
func TestClientCannotShapeTheRequest(t *testing.T) {
	for _, data := range []string{`1,"user":"admin"`, `1}`, "\"\xff\"", "\x00"} {
		if body, ok := new(Proxy).encode(Request{Payload: []byte(data)}); ok {
			t.Errorf("the data %q gave the request %s", data, body)
		}
		if _, ok := (&Proxy{Binary: true}).encode(Request{Payload: []byte(data)}); !ok {
			t.Errorf("the binary encoding has rejected %q", data)
		}
	}
	p := &Proxy{Headers: []string{"A"}, ClientHeaders: []string{"A", "B", "Upgrade"}}
	h := p.headerOf(Caller{
		Header:       map[string]string{"A": "real"},
		ClientHeader: map[string]string{"A": "forged", "B": "1\r\nC: 2", "Upgrade": "h2c"},
	})
	h.Del("User-Agent")
	if len(h) != 1 || h.Get("A") != "real" {
		t.Errorf("got the headers %v, want only the real A", h)
	}
}
