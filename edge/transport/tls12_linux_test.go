package transport

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"hawser/edge/transport/tlsrecord"
)

const gcmSuite = tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256

func tls12Client(suite uint16) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite}}
}

func TestTLS12_RSACertificate(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024) // a small key is quick to generate
	if err != nil {
		t.Fatal(err)
	}
	template := new(x509.Certificate)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, overTLS, rigOptions{edge: func(c *Config) {
		c.TLS.Certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
	}})
	for _, suite := range []uint16{
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
	} {
		r.tls = tls12Client(suite)
		r.connected(t)
	}
	r.awaitPath(TLSPoll, 3)
	r.awaitPath(TLSOldVersion, 1)
}

// editedWrites is a connection that lets a test replace each write, and records what it reads.
type editedWrites struct {
	net.Conn
	edit     func(write int, p []byte) []byte // the first write has the number 1
	writes   int
	received bytes.Buffer
}

func (e *editedWrites) Read(p []byte) (int, error) { return io.TeeReader(e.Conn, &e.received).Read(p) }

func (e *editedWrites) Write(p []byte) (int, error) {
	e.writes++
	_, err := e.Conn.Write(e.edit(e.writes, p))
	return len(p), err
}

// appendRecord appends a record of TLS 1.2 with the given content type and body to dst.
func appendRecord(dst []byte, kind byte, body []byte) []byte {
	return append(binary.BigEndian.AppendUint16(append(dst, kind, 3, 3), uint16(len(body))), body...)
}

// TestTLS12_FragmentedHello splits the ClientHello into records of a given size (RFC 5246 §6.2.1). If
// the first record ends before the random value does, the client must be served by crypto/tls.
func TestTLS12_FragmentedHello(t *testing.T) {
	for size, path := range map[int]TLSPath{1: TLSFailed, 20: TLSFailed, 38: TLSPoll} {
		r := newRig(t, overTLS, rigOptions{})
		wire := &editedWrites{Conn: r.socket(t), edit: func(write int, p []byte) (records []byte) {
			if write > 1 {
				return p
			}
			for part := range slices.Chunk(p[tlsrecord.HeaderBytes:], size) {
				records = appendRecord(records, p[0], part)
			}
			return records
		}}
		openOn(t, tls.Client(wire, tls12Client(gcmSuite))).wantConnected()
		r.awaitPath(path, 1)
	}
}

// TestTLS12_FalseStart sends the request in the same segment as the client's Finished message (RFC 7918).
// crypto/tls cannot do so. The test therefore seals the request itself, and discards that of crypto/tls.
func TestTLS12_FalseStart(t *testing.T) {
	const finishedWrite, requestWrite = 2, 3
	r, config := newRig(t, overTLS, rigOptions{}), tls12Client(gcmSuite)
	var log strings.Builder
	config.KeyLogWriter = &log
	wire := &editedWrites{Conn: r.socket(t)}
	wire.edit = func(write int, p []byte) []byte {
		switch write {
		case finishedWrite:
			return slices.Concat(p, sealRequest(t, log.String(), wire.received.Bytes()))
		case requestWrite:
			return nil
		}
		return p
	}
	held := &heldWrites{Conn: wire}
	pipeline(t, held, tls.Client(held, config)).wantConnected()
	r.awaitPath(TLSPoll, 1)
}

// sealRequest returns demoRequest as the first data record of a client that uses gcmSuite.
func sealRequest(t *testing.T, keyLog string, serverHello []byte) []byte {
	t.Helper()
	const typeData, keyBytes = 23, 16
	type random = [tlsrecord.RandomBytes]byte
	fields := strings.Fields(keyLog)
	clientRandom, _ := hex.DecodeString(fields[1])
	master, _ := hex.DecodeString(fields[2])
	secret, _, err := tlsrecord.ExpandMaster(gcmSuite, master, random(clientRandom), random(serverHello[randomOffset:]))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := aes.NewCipher(secret[:keyBytes])
	aead, _ := cipher.NewGCM(block)
	sequence, request := binary.BigEndian.AppendUint64(nil, 1), []byte(demoRequest)
	additional := slices.Concat(sequence, appendRecord(nil, typeData, request)[:tlsrecord.HeaderBytes])
	return appendRecord(nil, typeData, aead.Seal(sequence, append(secret[keyBytes:], sequence...), request, additional))
}
