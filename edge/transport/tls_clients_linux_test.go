//go:build slow

package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/peer/peertest"
	"hawser/edge/frame"
	"hawser/tests/wsconform"
)

// programConn is a net.Conn that reads and writes through the pipes of a program.
type programConn struct {
	net.Conn // nil; the tests call only the methods below
	stdin    io.Writer
	stdout   io.Reader
}

func (programConn) RemoteAddr() net.Addr          { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (c programConn) Read(p []byte) (int, error)  { return c.stdout.Read(p) }
func (c programConn) Write(p []byte) (int, error) { return c.stdin.Write(p) }

const nodePipe = `const s = require("tls").connect(+process.argv[1], "127.0.0.1", { rejectUnauthorized: false });
process.stdin.pipe(s).pipe(process.stdout); s.on("close", () => process.stdin.destroy());`

// The commands of TLS clients. Each lacks its last argument, a cipher suite or a protocol version.
const (
	openssl   = "openssl s_client -quiet -no_ign_eof -connect 127.0.0.1:PORT -ciphersuites "
	openssl12 = "openssl s_client -quiet -no_ign_eof -connect 127.0.0.1:PORT -tls1_2 -cipher ECDHE-ECDSA-"
	gnutls12  = "gnutls-cli --insecure --logfile /dev/null --port PORT 127.0.0.1 --priority " +
		"NORMAL:-VERS-ALL:+VERS-TLS1.2:-CIPHER-ALL:+"
	nss12    = "tstclnt -4 -D -f -o -h 127.0.0.1 -p PORT -V tls1.2:tls1.2 -c "
	javaPipe = "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC testdata/Pipe.java PORT ROOTS "
)

// newProgramRig returns a rig for clients that are other programs, and the file with the certificate of its CA.
func newProgramRig(t *testing.T, sessions Sessions) (r *rig, caFile string) {
	t.Helper()
	files := peertest.NewCA(t).Files(t, "edge")
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	return newRig(t, overTLS, rigOptions{
		echo: true,
		edge: func(c *Config) { c.TLS.Certificates, c.HeaderTimeout = []tls.Certificate{pair}, patience },
		deps: func(d *Deps) { d.Sessions = sessions },
	}), files.CA
}

// TestTLS_OtherImplementations echoes messages through OpenSSL, GnuTLS, NSS, Node.js and Java. With
// TLS 1.3, OpenSSL updates its keys on command, and Java after every 64 KiB. Each
// program but that of NSS must exit successfully, which for OpenSSL requires close_notify.
func TestTLS_OtherImplementations(t *testing.T) {
	for name, command := range map[string][]string{
		"openssl aes128":   strings.Fields(openssl + "TLS_AES_128_GCM_SHA256"),
		"openssl aes256":   strings.Fields(openssl + "TLS_AES_256_GCM_SHA384 -record_padding 512"),
		"openssl chacha20": strings.Fields(openssl + "TLS_CHACHA20_POLY1305_SHA256 -max_send_frag 512"),
		"node":             {"node", "-e", nodePipe, "PORT"},
		"java":             strings.Fields(javaPipe + "TLSv1.3"),

		"openssl 1.2 aes128":   strings.Fields(openssl12 + "AES128-GCM-SHA256 -max_send_frag 512"),
		"openssl 1.2 aes256":   strings.Fields(openssl12 + "AES256-GCM-SHA384 -no_ticket"),
		"openssl 1.2 chacha20": strings.Fields(openssl12 + "CHACHA20-POLY1305"),
		"gnutls 1.2 aes256":    strings.Fields(gnutls12 + "AES-256-GCM:%NO_SESSION_HASH"),
		"gnutls 1.2 chacha20":  strings.Fields(gnutls12 + "CHACHA20-POLY1305"),
		"nss 1.2 aes128":       strings.Fields(nss12 + ":C02B"),
		"nss 1.2 chacha20":     strings.Fields(nss12 + ":CCA9"),
		"java 1.2":             strings.Fields(javaPipe + "TLSv1.2"),
	} {
		t.Run(name, func(t *testing.T) {
			requireProgram(t, strings.Replace(command[0], "java", "javac", 1)) // running a source file requires the JDK
			r, caFile := newProgramRig(t, echoSessions{})
			_, port, _ := net.SplitHostPort(r.addr)
			for i := range command {
				command[i] = strings.NewReplacer("PORT", port, "ROOTS", caFile).Replace(command[i])
			}
			echoThrough(t, command)
			if stats := r.server.TLSStats(); stats.Paths[TLSPoll] != 1 {
				t.Errorf("got %+v, want one connection in the poll engine", stats)
			}
		})
	}
}

func requireProgram(t *testing.T, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("%s is not installed", name)
	}
}

// TestTLS_OpenSSLResumesAndRenegotiates resumes a TLS 1.2 session. Each connection then asks for a
// renegotiation, which must end only that connection.
func TestTLS_OpenSSLResumesAndRenegotiates(t *testing.T) {
	requireProgram(t, "openssl")
	r, session := newRig(t, overTLS, rigOptions{echo: true}), filepath.Join(t.TempDir(), "session")
	for i, option := range []string{"-sess_out", "-sess_in"} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, "openssl", "s_client", "-tls1_2", "-connect", r.addr, option, session)
		var output bytes.Buffer
		cmd.Stdout, cmd.Stderr = &output, &output
		stdin, _ := cmd.StdinPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		io.WriteString(stdin, demoRequest)
		r.awaitPath(TLSPoll, uint64(i+1))
		io.WriteString(stdin, "R\n")
		_ = cmd.Wait() // OpenSSL treats the refusal as an error
		text := output.String()
		if !strings.Contains(text, "unexpected message") || strings.Contains(text, "Reused,") != (i == 1) {
			t.Errorf("connection %d:\n%s", i, text)
		}
	}
	r.until("both refusals are counted", func() bool { return r.server.TLSStats().RecordErrors["renegotiation"] == 2 })
}

func echoThrough(t *testing.T, command []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 6*patience) // Java compiles its program first
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	stderr, _ := cmd.StderrPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); cmd.Wait() }()
	conn, err := wsconform.Handshake(programConn{stdin: stdin, stdout: stdout}, "/ws/echo",
		"Sec-WebSocket-Protocol: hawser.v1.json")
	if err != nil {
		io.Copy(os.Stderr, stderr)
		t.Fatal(err)
	}
	c, notes := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}, bufio.NewScanner(stderr)
	for i, size := range []int{1, 16380, 16381, 30000, 30000, 30000, 30000, 30000, 30000, 100} {
		if slices.Contains(command, "-ciphersuites") {
			c.write([]byte{"kK"[i%2], '\n'}) // K also requests an update from the server
			for notes.Scan() && notes.Text() != "KEYUPDATE" {
			}
		}
		want := bytes.Repeat([]byte{'0' + byte(i)}, size) // no part may look like a command of s_client
		c.write(frame.AppendMasked(nil, frame.Binary, want, [4]byte{}))
		if _, got, err := c.frame(); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("message %d: got %d bytes, %v, want %d", i, len(got), err, size)
		}
	}
	c.write(frame.AppendMasked(nil, frame.Close, []byte{0x03, 0xe8}, [4]byte{}))
	if op, _, err := c.frame(); op != frame.Close {
		t.Fatalf("got opcode %d, %v, want a close frame", op, err)
	}
	if command[0] == "tstclnt" { // it does not exit when the server closes the connection
		return
	}
	rest, _ := io.ReadAll(stderr)
	if err := cmd.Wait(); err != nil || bytes.Contains(rest, []byte("unexpected eof")) {
		t.Errorf("%v: %s", err, rest)
	}
}
