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

// TestTLS_OtherImplementations echoes messages through OpenSSL, Node.js and Java. OpenSSL uses each
// cipher suite and updates its keys on command. Java updates its keys after every 64 KiB. Each
// program must exit successfully, which for OpenSSL requires close_notify.
func TestTLS_OtherImplementations(t *testing.T) {
	files := peertest.NewCA(t).Files(t, "edge")
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	const openssl = "openssl s_client -quiet -no_ign_eof -connect 127.0.0.1:PORT -ciphersuites "
	for name, command := range map[string][]string{
		"openssl aes128":   strings.Fields(openssl + "TLS_AES_128_GCM_SHA256"),
		"openssl aes256":   strings.Fields(openssl + "TLS_AES_256_GCM_SHA384 -record_padding 512"),
		"openssl chacha20": strings.Fields(openssl + "TLS_CHACHA20_POLY1305_SHA256 -max_send_frag 512"),
		"node":             {"node", "-e", nodePipe, "PORT"},
		"java":             {"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "testdata/Pipe.java", "PORT", files.CA},
	} {
		t.Run(name, func(t *testing.T) {
			needs := strings.Replace(command[0], "java", "javac", 1) // running a source file requires the JDK
			if _, err := exec.LookPath(needs); err != nil {
				t.Skipf("%s is not installed", needs)
			}
			r := newRig(t, overTLS, rigOptions{echo: true, edge: func(c *Config) {
				c.TLS.Certificates, c.HeaderTimeout = []tls.Certificate{pair}, patience
			}})
			_, port, _ := net.SplitHostPort(r.addr)
			for i := range command {
				command[i] = strings.Replace(command[i], "PORT", port, 1)
			}
			echoThrough(t, command)
			if stats := r.server.TLSStats(); stats.Paths[TLSPoll] != 1 {
				t.Errorf("got %+v, want one connection in the poll engine", stats)
			}
		})
	}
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
	conn, err := wsconform.Handshake(programConn{stdin: stdin, stdout: stdout}, "/ws/echo", "Sec-WebSocket-Protocol: hawser.v1.json")
	if err != nil {
		io.Copy(os.Stderr, stderr)
		t.Fatal(err)
	}
	c, notes := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}, bufio.NewScanner(stderr)
	for i, size := range []int{1, 16380, 16381, 30000, 30000, 30000, 30000, 30000, 30000, 100} {
		if command[0] == "openssl" {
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
	rest, _ := io.ReadAll(stderr)
	if err := cmd.Wait(); err != nil || bytes.Contains(rest, []byte("unexpected eof")) {
		t.Errorf("%v: %s", err, rest)
	}
}
