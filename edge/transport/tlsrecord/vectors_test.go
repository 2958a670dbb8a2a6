package tlsrecord

import (
	"bytes"
	"crypto/tls"
	"encoding/hex"
	"io"
	"testing"
)

// The application traffic of RFC 8448 §3, "Simple 1-RTT Handshake". The server's session ticket
// has sequence number 0, so its data record has number 1.
var (
	clientSecret = unhex("9e40646ce79a7f9dc05af8889bce6552875afa0b06df0087f792ebb7c17504a5")
	serverSecret = unhex("a11af9f05531f856ad47116b45a950328204b4f44bfb6b3a4b4f1f3fcb631643")
	clientRecord = unhex("1703030043a23f7054b62c94d0affafe8228ba55cbefacea42f914aa66bcab3f2b9819a8a5b46b395bd54a9a" +
		"20441e2b62974e1f5a6292a2977014bd1e3deae63aeebb21694915e4")
	serverRecord = unhex("17030300432e937e11ef4ac740e538ad36005fc4a46932fc3225d05f82aa1b36e30efaf97d90e6dffc602dcb" +
		"501a59a8fcc49c4bf2e5f0a21c0047c2abf332540dd032e167c2955d")
	clientAlert = unhex("1703030013c9872760655666b74d7ff1153efd6db6d0b0e3")
)

func unhex(s string) []byte {
	b, err := hex.DecodeString(s)
	if err != nil {
		panic(err)
	}
	return b
}

// fromSecrets returns a Conn whose sequence numbers are both 0.
func fromSecrets(t testing.TB, cache *Cache, suite uint16, read, write []byte) *Conn {
	t.Helper()
	c := &Conn{cache: cache}
	for k, secret := range map[*keys][]byte{&c.in: read, &c.out: write} {
		k.suite = suite
		copy(k.secret[:], secret)
		if err := k.derive(); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestRFC8448(t *testing.T) {
	payload := make([]byte, 50)
	for i := range payload {
		payload[i] = byte(i)
	}
	check := func(what string, got []byte, err error, want []byte) {
		t.Helper()
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, %v, want %x", what, got, err, want)
		}
	}
	server := fromSecrets(t, NewCache(2), tls.TLS_AES_128_GCM_SHA256, clientSecret, serverSecret)
	check("client key", server.in.key[:16], nil, unhex("17422dda596ed5d9acd890e3c63f5051"))
	check("client IV", server.in.iv[:], nil, unhex("5b78923dee08579033e523d9"))
	check("server key", server.out.key[:16], nil, unhex("9f02283b6c9c07efc26bb9f2ac92e356"))
	check("server IV", server.out.iv[:], nil, unhex("cf782b88dd83549aadf1e984"))
	got, err := server.Open(nil, clientRecord)
	check("opened data", got, err, payload)
	server.out.sequence = 1
	got, err = server.Seal(nil, payload[:7], payload[7:])
	check("the server's record", got, err, serverRecord)

	client := fromSecrets(t, NewCache(2), tls.TLS_AES_128_GCM_SHA256, serverSecret, clientSecret)
	got, err = client.Seal(nil, payload)
	check("the client's record", got, err, clientRecord)
	got, err = client.SealAlert(nil, CloseNotify)
	check("the client's alert", got, err, clientAlert)
}

// TestInit verifies that Init finds the sequence number after a session ticket, and that it
// rejects every position that it cannot authenticate.
func TestInit(t *testing.T) {
	read, write := Position{Secret: clientSecret, Record: clientRecord}, Position{Secret: serverSecret, Record: serverRecord}
	var c Conn
	if err := c.Init(NewCache(0), tls.TLS_AES_128_GCM_SHA256, read, write); err != nil || c.in.sequence != 1 || c.out.sequence != 2 {
		t.Fatalf("got sequence numbers %d and %d, %v, want 1 and 2", c.in.sequence, c.out.sequence, err)
	}
	if _, err := c.Open(nil, clientAlert); err != io.EOF {
		t.Errorf("got %v for close_notify, want EOF", err)
	}
	for name, test := range map[string]struct {
		suite       uint16
		read, write Position
	}{
		"another suite":   {tls.TLS_CHACHA20_POLY1305_SHA256, read, write},
		"a TLS 1.2 suite": {tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, read, write},
		"no secret":       {tls.TLS_AES_128_GCM_SHA256, read, Position{Record: serverRecord}},
		"a wrong secret":  {tls.TLS_AES_128_GCM_SHA256, read, Position{Secret: clientSecret, Record: serverRecord}},
		"no record":       {tls.TLS_AES_128_GCM_SHA256, read, Position{Secret: serverSecret}},
		"an older record": {tls.TLS_AES_128_GCM_SHA256, read, Position{Secret: serverSecret, Record: serverRecord, MinSequence: 2}},
		"an alert":        {tls.TLS_AES_128_GCM_SHA256, Position{Secret: clientSecret, Record: clientAlert}, write},
	} {
		var c Conn
		if err := c.Init(NewCache(0), test.suite, test.read, test.write); err == nil {
			t.Errorf("%s: Init succeeded", name)
		}
		if _, err := c.Seal(nil, []byte("x")); err != ErrClosed {
			t.Errorf("%s: got %v from Seal, want ErrClosed", name, err)
		}
	}
}
