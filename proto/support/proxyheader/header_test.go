package proxyheader

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"testing"
)

func proxyHeader(command, family byte, addresses ...byte) []byte {
	b := append([]byte(proxySignature), command, family)
	b = binary.BigEndian.AppendUint16(b, uint16(len(addresses)))
	return append(b, addresses...)
}

var proxyV4 = proxyHeader(0x21, 0x11, 203, 0, 113, 9, 127, 0, 0, 1, 0x10, 0, 0x1f, 0x90)

func TestParse(t *testing.T) {
	v6 := proxyHeader(0x21, 0x21, append(append(netip.MustParseAddr("2001:db8::1").AsSlice(), make([]byte, 16)...), 1, 2, 3, 4)...)
	for _, test := range []struct {
		name string
		in   []byte
		want string
		bad  bool
	}{
		{"tcp4", proxyV4, "203.0.113.9", false},
		{"tcp4 with a TLV", proxyHeader(0x21, 0x11, 203, 0, 113, 9, 127, 0, 0, 1, 1, 2, 3, 4, 0x04, 0, 1, 0), "203.0.113.9", false},
		{"tcp6", v6, "2001:db8::1", false},
		{"local", proxyHeader(0x20, 0), "invalid IP", false},
		{"version 1", []byte("PROXY TCP4 203.0.113.9 127.0.0.1 1 2\r\n"), "203.0.113.9", false},
		{"version 1, tcp6", []byte("PROXY TCP6 2001:db8::1 ::1 1 2\r\n"), "2001:db8::1", false},
		{"version 1, unknown", []byte("PROXY UNKNOWN\r\n"), "invalid IP", false},
		{"version 1, bad address", []byte("PROXY TCP4 host 127.0.0.1 1 2\r\n"), "", true},
		{"version 1, no ports", []byte("PROXY TCP4 203.0.113.9 127.0.0.1\r\n"), "", true},
		{"version 1, too long", append([]byte("PROXY UNKNOWN"), make([]byte, 100)...), "", true},
		{"unspecified family", proxyHeader(0x21, 0), "invalid IP", false},
		{"http", []byte("GET /ws/demo HTTP/1.1\r\n"), "", true},
		{"unknown command", proxyHeader(0x22, 0x11, make([]byte, 12)...), "", true},
		{"udp", proxyHeader(0x21, 0x12, make([]byte, 12)...), "", true},
		{"short addresses", proxyHeader(0x21, 0x11, 1, 2, 3), "", true},
		{"too long", append(append([]byte(proxySignature), 0x21, 0x11, 0xff, 0xff), make([]byte, 600)...), "", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			addr, size, err := Parse(append(test.in, "GET"...))
			if (err != nil) != test.bad || err == nil && (size != len(test.in) || addr.String() != test.want) {
				t.Errorf("got %v, %d, %v", addr, size, err)
			}
			if test.bad {
				return
			}
			stream := bytes.NewReader(append(test.in, "GET"...))
			if got, err := Read(stream, make([]byte, 1024)); got != addr || err != nil || stream.Len() != len("GET") {
				t.Errorf("Read: got %v, %v and %d bytes left", got, err, stream.Len())
			}
			for cut := range len(test.in) {
				if _, size, err := Parse(test.in[:cut]); size != 0 || err != nil {
					t.Errorf("cut at %d: got %d, %v, want to wait for more", cut, size, err)
				}
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add(proxyV4)
	f.Add([]byte(proxySignature))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, size, err := Parse(b); size > len(b) || err != nil && size != 0 {
			t.Errorf("size %d of %d bytes, error %v", size, len(b), err)
		}
	})
}
