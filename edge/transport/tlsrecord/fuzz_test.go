package tlsrecord

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	mrand "math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

// scripted is a net.Conn that uses a pipe for the handshake, and buffers afterward.
type scripted struct {
	net.Conn
	input  io.Reader // nil during the handshake
	output bytes.Buffer
}

func (s *scripted) Read(p []byte) (int, error) {
	if s.input == nil {
		return s.Conn.Read(p)
	}
	return s.input.Read(p)
}

func (s *scripted) Write(p []byte) (int, error) {
	if s.input == nil {
		return s.Conn.Write(p)
	}
	return s.output.Write(p)
}

// reference is a connection of crypto/tls that has just completed its handshake.
type reference struct {
	server, client             *tls.Conn
	serverWire, clientWire     *scripted
	suite                      uint16
	serverSecret, clientSecret []byte
}

func newCertificate(t testing.TB) tls.Certificate {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
}

func newReference(t *testing.T, cert tls.Certificate) *reference {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	var log strings.Builder
	r := &reference{serverWire: &scripted{Conn: a}, clientWire: &scripted{Conn: b}}
	r.server = tls.Server(r.serverWire, &tls.Config{Certificates: []tls.Certificate{cert}, KeyLogWriter: &log, SessionTicketsDisabled: true})
	r.client = tls.Client(r.clientWire, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	done := make(chan error, 1)
	go func() { done <- r.client.Handshake() }()
	if err := r.server.Handshake(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	secrets := map[string][]byte{}
	for line := range strings.Lines(log.String()) {
		fields := strings.Fields(line)
		secrets[fields[0]] = unhex(fields[2])
	}
	r.suite, r.serverSecret, r.clientSecret = r.server.ConnectionState().CipherSuite, secrets["SERVER_TRAFFIC_SECRET_0"], secrets["CLIENT_TRAFFIC_SECRET_0"]
	return r
}

// play converts a script into a client's byte stream. Each step takes three bytes: an operation
// and two arguments. The stream has at most maxUpdates key updates, because crypto/tls has no
// such limit.
func play(t *testing.T, client *Conn, script []byte) (stream []byte) {
	updates := 0
	for step := range slices.Chunk(script[:min(len(script)/3, maxUpdates)*3], 3) {
		a, b := step[1], step[2]
		padding := strings.Repeat("\x00", int(b%4))
		seal := func(content string, kind byte) {
			stream = append(stream, sealInner(t, client, content+string([]byte{kind})+padding)...)
		}
		switch step[0] % 16 {
		default:
			seal(strings.Repeat(string([]byte{b}), int(a)), typeData)
		case 1: // a record near the size limit
			seal(strings.Repeat("x", MaxPlaintextBytes-int(a%8)), typeData)
		case 2:
			for range a % 20 {
				seal("", typeData)
			}
		case 3, 4: // key updates, split at any position
			for range min(1+int(b/64)*6, maxUpdates-updates) {
				message, cut := keyUpdatePrefix+string([]byte{a % 2}), int(a/2)%keyUpdateBytes
				if cut > 0 {
					seal(message[:cut], typeHandshake)
				}
				seal(message[cut:], typeHandshake)
				client.out.update()
				updates++
			}
		case 5: // any part of two coalesced key updates, without switching keys
			seal((keyUpdatePrefix + string([]byte{b % 3}) + keyUpdatePrefix + "\x00")[:a%11], typeHandshake)
			updates = min(updates+1, maxUpdates)
		case 6:
			seal(string([]byte{a % 3, []byte{0, 90, 90, 40}[b/4%4], 0}[:[]int{2, 2, 2, 1, 3}[a%5]]), typeAlert)
		case 7: // any content type, except change_cipher_spec, which only crypto/tls tolerates
			if a != 20 {
				seal("\x01\x01", a)
			}
		case 8: // one flipped bit
			start := len(stream)
			seal("x", typeData)
			stream[start+int(a)%(len(stream)-start)] ^= 1 << (b % 8)
		}
	}
	return stream
}

// FuzzAgainstCryptoTLS sends the same stream to a Conn and to crypto/tls. Both must return the same
// data and agree on whether the stream is valid. crypto/tls must also accept the Conn's response.
func FuzzAgainstCryptoTLS(f *testing.F) {
	random := mrand.New(mrand.NewPCG(8446, 5))
	for range 200 {
		script := make([]byte, 3*(1+random.IntN(6)))
		for i := range script {
			script[i] = byte(random.Uint32())
		}
		f.Add(script, uint16(random.Uint32()>>random.IntN(32)))
	}
	cert := newCertificate(f)
	f.Fuzz(func(t *testing.T, script []byte, chunk uint16) {
		r := newReference(t, cert)
		client := fromSecrets(t, NewCache(2), r.suite, r.serverSecret, r.clientSecret)
		stream := play(t, client, script)
		// The stream ends with close_notify, so that an incomplete message is an error on both sides.
		stream = append(append(stream, sealInner(t, client, "end\x17")...), sealInner(t, client, "\x01\x00\x15")...)

		r.serverWire.input = bytes.NewReader(stream)
		want, wantErr := io.ReadAll(r.server)
		server := fromSecrets(t, NewCache(int(chunk%3)), r.suite, r.clientSecret, r.serverSecret)
		server.cache.epoch.Store(setupSweeps)
		var got []byte
		for part := range slices.Chunk(stream, int(chunk)+1) {
			got, _ = server.Open(got, part)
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
