package tlsrecord

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"io"
	mrand "math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
)

var suites12 = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
}

// TestPRF uses the start of the SHA-256 test vector that was posted to the IETF's TLS list.
func TestPRF(t *testing.T) {
	secret, seed := unhex("9bbe436ba940f017b17652849a71db35"), unhex("a0ba9f936cda311827a6f796ffd5198c")
	want := unhex("e3f229ba727be17b8d122620557cd453c2aab21d07c3d495329b52d4e61edb5a6b301791e90d35c9c9a46b4e14baf9af")
	got := (suite{hash: sha256.New}).prf(secret, append([]byte("test label"), seed...), len(want))
	if !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

// firstWrite records the hello message of a connection.
type firstWrite struct {
	net.Conn
	hello []byte
}

func (f *firstWrite) Write(p []byte) (int, error) {
	if f.hello == nil {
		f.hello = bytes.Clone(p)
	}
	return f.Conn.Write(p)
}

func (f *firstWrite) random() [RandomBytes]byte { return [RandomBytes]byte(f.hello[11:]) }

// newReference12 is like newReference. The secrets are results of ExpandMaster.
func newReference12(t *testing.T, cert tls.Certificate, suite uint16) *reference {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	var log strings.Builder
	serverSide, clientSide := &firstWrite{Conn: a}, &firstWrite{Conn: b}
	r := &reference{suite: suite, serverWire: &scripted{Conn: serverSide}, clientWire: &scripted{Conn: clientSide}}
	r.server = tls.Server(r.serverWire, &tls.Config{Certificates: []tls.Certificate{cert}, KeyLogWriter: &log})
	r.client = tls.Client(r.clientWire, &tls.Config{
		InsecureSkipVerify: true,
		MaxVersion:         tls.VersionTLS12,
		CipherSuites:       []uint16{suite},
	})
	done := make(chan error, 1)
	go func() { done <- r.client.Handshake() }()
	err := r.server.Handshake()
	if err == nil {
		err = <-done
	}
	if err == nil {
		r.clientSecret, r.serverSecret, err = ExpandMaster(suite, unhex(strings.Fields(log.String())[2]),
			clientSide.random(), serverSide.random())
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// pair12 returns both ends of the connection as they are after the Finished messages.
func (r *reference) pair12(t *testing.T, cache *Cache) (server, client *Conn) {
	server, client = &Conn{cache: cache}, &Conn{cache: NewCache(2)}
	for k, secret := range map[*keys][]byte{
		&server.in: r.clientSecret, &server.out: r.serverSecret,
		&client.in: r.serverSecret, &client.out: r.clientSecret,
	} {
		if err := k.set(r.suite, secret); err != nil {
			t.Fatal(err)
		}
		k.sequence = 1
	}
	return server, client
}

// sealAny seals a record of any type and size. With AES-GCM, its explicit nonce is not the sequence number.
func sealAny(t *testing.T, c *Conn, kind byte, content string) []byte {
	t.Helper()
	k := &c.out
	aead, err := k.expand()
	if err != nil {
		t.Fatal(err)
	}
	length := len(content) + k.overhead() - HeaderBytes
	record := []byte{kind, 3, 3, byte(length >> 8), byte(length)}
	additional := append(binary.BigEndian.AppendUint64(nil, k.sequence), kind, 3, 3,
		byte(len(content)>>8), byte(len(content)))
	nonce := k.nextNonce()
	if k.layout == tls12GCM {
		nonce[saltBytes] ^= 0xa5
		record = append(record, nonce[saltBytes:]...)
	}
	return aead.Seal(record, nonce, []byte(content), additional)
}

// play12 is like play.
func play12(t *testing.T, client *Conn, script []byte) (stream []byte) {
	for step := range slices.Chunk(script[:min(len(script)/3, 32)*3], 3) {
		a, b := step[1], step[2]
		seal := func(kind byte, content string) { stream = append(stream, sealAny(t, client, kind, content)...) }
		switch step[0] % 16 {
		default:
			seal(typeData, strings.Repeat(string([]byte{b}), int(a)))
		case 1: // a record near the size limit, on either side
			seal(typeData, strings.Repeat("x", MaxPlaintextBytes+2-int(a%8)))
		case 2:
			for range a % 20 {
				seal(typeData, "")
			}
		case 3: // a ClientHello without a body
			seal(typeHandshake, "\x01\x00\x00\x00")
		case 4, 5:
			seal(typeAlert, string([]byte{a % 4, []byte{0, 90, 100, 40}[b%4], 0}[:[]int{2, 2, 2, 1, 3}[a%5]]))
		case 6:
			if a != typeHandshake { // crypto/tls would wait for the rest of the message
				seal(a, "\x01\x01")
			}
		case 7: // one flipped bit
			start := len(stream)
			seal(typeData, "x")
			stream[start+int(a)%(len(stream)-start)] ^= 1 << (b % 8)
		case 8: // a replayed record
			start := len(stream)
			seal(typeData, "x")
			stream = append(stream, stream[start:]...)
		case 9: // a record that may be too short for a nonce and a tag
			stream = append(append(stream, typeData, 3, 3, 0, a%26), make([]byte, a%26)...)
		}
	}
	return stream
}

// FuzzAgainstCryptoTLS12 is like FuzzAgainstCryptoTLS. It also exports and imports the server after each chunk.
func FuzzAgainstCryptoTLS12(f *testing.F) {
	random := mrand.New(mrand.NewPCG(5246, 6))
	for range 200 {
		script := make([]byte, 3*(1+random.IntN(4)))
		for i := range script {
			script[i] = byte(random.Uint32())
		}
		f.Add(script, uint16(random.Uint32()>>random.IntN(32)), byte(random.Uint32()))
	}
	cert := newCertificate(f)
	f.Fuzz(func(t *testing.T, script []byte, chunk uint16, suite byte) {
		r, cache := newReference12(t, cert, suites12[int(suite)%len(suites12)]), NewCache(int(chunk%3))
		server, client := r.pair12(t, cache)
		cache.epoch.Store(setupSweeps)
		stream := slices.Concat(play12(t, client, script), sealAny(t, client, typeData, "end"),
			sealAny(t, client, typeAlert, "\x01\x00"))

		r.serverWire.input = bytes.NewReader(stream)
		want, wantErr := io.ReadAll(r.server)
		var got []byte
		for part := range slices.Chunk(stream, max(int(chunk), len(stream)/200)+1) {
			got, _ = server.Open(got, part)
			if state := server.Export(); state != nil && suite > 127 {
				server = &Conn{useless: server.useless} // an upgrade restarts this count
				if err := server.Import(cache, state); err != nil {
					t.Fatal(err)
				}
			}
		}
		if !bytes.Equal(got, want) || (server.Err() == io.EOF) != (wantErr == nil) {
			t.Fatalf("got %d bytes, %v; crypto/tls got %d bytes, %v", len(got), server.Err(), len(want), wantErr)
		}

		var response []byte
		for part := range slices.Chunk(got, MaxPlaintextBytes) {
			response, _ = server.Seal(response, part)
		}
		response, _ = server.SealAlert(response, CloseNotify)
		r.clientWire.input = bytes.NewReader(response)
		if echo, err := io.ReadAll(r.client); err != nil || !bytes.Equal(echo, got) {
			t.Fatalf("crypto/tls read %d of %d bytes: %v", len(echo), len(got), err)
		}
	})
}

// TestTLS12_NoncesNeverRepeat follows the nonces of one direction from crypto/tls through failed and
// repeated handovers, and past the number of records at which TLS 1.3 updates its key.
func TestTLS12_NoncesNeverRepeat(t *testing.T) {
	r, cache := newReference12(t, newCertificate(t), suites12[0]), NewCache(2)
	r.serverWire.input, r.clientWire.input = strings.NewReader(""), strings.NewReader("")
	io.WriteString(r.client, "request")
	io.WriteString(r.server, "response")
	read := Position{Secret: r.clientSecret, Record: r.clientWire.output.Bytes()}
	write := Position{Secret: r.serverSecret, Record: r.serverWire.output.Bytes()}

	stranger, _ := r.pair12(t, cache)
	foreign := Position{Secret: r.serverSecret, Record: sealAny(t, stranger, typeData, "response")}
	server := new(Conn)
	if err := server.Init(cache, r.suite, read, foreign); err != ErrUnverified {
		t.Errorf("after a writer with other nonces: got %v, want ErrUnverified", err)
	}
	if sealed, err := server.Seal(nil, []byte("x")); err != ErrClosed || len(sealed) > 0 {
		t.Errorf("after a failed handover: got %x, %v", sealed, err)
	}

	server = new(Conn)
	if err := server.Init(cache, r.suite, read, write); err != nil {
		t.Fatal(err)
	}
	last := binary.BigEndian.Uint64(write.Record[HeaderBytes:])
	for i := range 6 {
		if i == 3 {
			server.out.sequence = maxRecordsPerKey
		}
		sealed, err := server.Seal(nil, []byte("x"))
		if err != nil || len(sealed) != RecordBytes(sealed) || binary.BigEndian.Uint64(sealed[HeaderBytes:]) <= last {
			t.Fatalf("record %d after nonce %d: got %x, %v", i, last, sealed, err)
		}
		last = binary.BigEndian.Uint64(sealed[HeaderBytes:])
		state := server.Export()
		server = new(Conn)
		if server.Import(cache, state) != nil || new(Conn).Import(cache, state) == nil {
			t.Fatal("a state must be importable exactly once")
		}
	}
}

func TestTLS12_RefusesRenegotiation(t *testing.T) {
	server, client := newReference12(t, newCertificate(t), suites12[2]).pair12(t, NewCache(2))
	if _, err := server.Open(nil, sealAny(t, client, typeHandshake, "\x01")); err != ErrRenegotiation {
		t.Fatalf("got %v, want ErrRenegotiation", err)
	}
	record, _ := server.SealAlert(nil, ErrRenegotiation.Alert)
	aead, _ := client.in.expand()
	content, kind, err := client.in.open(aead, nil, record)
	if string(content) != "\x02\x0a" || kind != typeAlert || err != nil {
		t.Errorf("got %x in a record of type %d, %v; want the fatal alert unexpected_message", content, kind, err)
	}
}

// TestTLS12_RecordErrors checks which error a record causes, because the error selects the alert. The
// fuzz test checks only whether there is an error.
func TestTLS12_RecordErrors(t *testing.T) {
	cert := newCertificate(t)
	for _, suite := range suites12 {
		r := newReference12(t, cert, suite)
		for name, test := range map[string]struct {
			kind    byte
			content string
			records int
			want    error
		}{
			"close_notify":           {typeAlert, "\x01\x00", 1, io.EOF},
			"warnings":               {typeAlert, "\x01\x64", maxUselessRecords, nil},
			"too many warnings":      {typeAlert, "\x01\x64", maxUselessRecords + 1, ErrFlood},
			"fatal user_canceled":    {typeAlert, "\x02\x5a", 1, ErrPeerAlert},
			"unknown alert level":    {typeAlert, "\x03\x28", 1, ErrMalformed},
			"half an alert":          {typeAlert, "\x01", 1, ErrMalformed},
			"change_cipher_spec":     {20, "\x01", 1, ErrMalformed},
			"key update of TLS 1.3":  {typeHandshake, keyUpdatePrefix + "\x01", 1, ErrRenegotiation},
			"too many empty records": {typeData, "", maxUselessRecords + 1, ErrFlood},
			"oversized":              {typeData, strings.Repeat("x", MaxPlaintextBytes+1), 1, ErrOversized},
		} {
			server, client := r.pair12(t, NewCache(2))
			var stream []byte
			for range test.records {
				stream = append(stream, sealAny(t, client, test.kind, test.content)...)
			}
			if got, err := server.Open(nil, stream); len(got) > 0 || err != test.want {
				t.Errorf("%s, %s: got %d bytes, %v; want no data, %v",
					tls.CipherSuiteName(suite), name, len(got), err, test.want)
			}
		}
	}
}
