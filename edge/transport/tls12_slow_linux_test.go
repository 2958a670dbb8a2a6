//go:build slow

package transport

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hawser/edge/frame"
	"hawser/tests/wsconform"
)

// program is a running TLS client that copies between its pipes and a server.
type program struct {
	programConn
	stderr string // the name of a file
}

// startProgram runs a command until the test ends. It replaces PORT with the port of addr, and ROOTS with caFile.
func startProgram(t *testing.T, command, addr, caFile string) program {
	t.Helper()
	_, port, _ := net.SplitHostPort(addr)
	args := strings.Fields(strings.NewReplacer("PORT", port, "ROOTS", caFile).Replace(command))
	requireProgram(t, strings.Replace(args[0], "java", "javac", 1))
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 6*patience) // Java compiles its program first
	cmd, p := exec.CommandContext(ctx, args[0], args[1:]...), program{stderr: stderr.Name()}
	cmd.Stderr = stderr
	p.stdin, _ = cmd.StdinPipe()
	p.stdout, _ = cmd.StdoutPipe()
	t.Cleanup(func() {
		cancel()
		cmd.Wait()
		if t.Failed() {
			t.Logf("%s reported:\n%s", args[0], p.messages())
		}
	})
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p program) messages() string {
	text, _ := os.ReadFile(p.stderr)
	return string(text)
}

// open opens a WebSocket, and waits for the echo of a message that spans several records.
func (p program) open(t *testing.T) *testClient {
	t.Helper()
	conn, err := wsconform.Handshake(p, "/ws/echo", "Sec-WebSocket-Protocol: hawser.v1.json")
	if err != nil {
		t.Fatal(err)
	}
	c, want := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}, strings.Repeat("0", 20_000)+"\n"
	c.write(frame.AppendMasked(nil, frame.Text, []byte(want), [4]byte{}))
	if _, got, err := c.frame(); string(got) != want {
		t.Fatalf("got %d bytes, %v, want the echo", len(got), err)
	}
	return c
}

// startBadLink returns the address of a proxy for one client. The proxy forwards the client's bytes in
// pieces that are smaller than a record header. While "corrupts" is set, it changes the end of each read.
func startBadLink(t *testing.T, r *rig, corrupts *atomic.Bool) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var copying sync.WaitGroup
	t.Cleanup(func() { ln.Close(); copying.Wait() })
	copying.Go(func() {
		client, err := ln.Accept()
		if err != nil {
			return
		}
		defer client.Close()
		server, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		copying.Go(func() { io.Copy(struct{ io.Writer }{client}, server) }) // splice would leave pooled pipes open
		buf := make([]byte, 4<<10)
		for {
			n, _ := client.Read(buf)
			if n == 0 {
				return
			}
			if corrupts.Load() {
				buf[n-1]++
			}
			for i := 0; i < n; i += 3 {
				server.Write(buf[i:min(i+3, n)])
			}
		}
	})
	return ln.Addr().String()
}

// TestTLS12_OtherImplementationsOnBadLink takes each client through fragmented records, a full send
// buffer, and the alert for a corrupted record.
func TestTLS12_OtherImplementationsOnBadLink(t *testing.T) {
	for name, test := range map[string]struct{ command, alert string }{
		"openssl": {openssl12 + "CHACHA20-POLY1305", "alert bad record mac"},
		"gnutls":  {gnutls12 + "AES-128-GCM", "fatal alert has been received"},
		"nss":     {nss12 + ":C02C", "SSL_ERROR_BAD_MAC_ALERT"},
		"java":    {javaPipe + "TLSv1.2", "Received fatal alert: bad_record_mac"},
	} {
		t.Run(name, func(t *testing.T) {
			conns := make(chan *echoConn, 1)
			r, caFile := newProgramRig(t, exposedEcho{conns})
			var corrupts atomic.Bool
			p := startProgram(t, test.command, startBadLink(t, r, &corrupts), caFile)
			c := p.open(t)

			const size = 40_000
			frames := 0
			for conn := <-conns; conn.out.Queued() == 0; frames++ {
				conn.queue(size)
				conn.transport.Flush()
			}
			for i := range frames {
				if _, got, err := c.frame(); !bytes.Equal(got, make([]byte, size)) {
					t.Fatalf("frame %d of %d: got %d bytes, %v, want %d zeros", i, frames, len(got), err, size)
				}
			}

			corrupts.Store(true)
			c.send("0")
			r.until("the client reports the alert", func() bool { return strings.Contains(p.messages(), test.alert) })
			if got := r.server.TLSStats().RecordErrors["bad_mac"]; got != 1 {
				t.Errorf("counted %d corrupted records, want 1", got)
			}
		})
	}
}

// TestTLS12_OthersResumeAndRenegotiate is like TestTLS_OpenSSLResumesAndRenegotiates. Java does not
// resume, because it discards the TLS 1.2 tickets of crypto/tls, whose lifetime hint is 0.
func TestTLS12_OthersResumeAndRenegotiate(t *testing.T) {
	const resuming = " --resume --inline-commands"
	for name, test := range map[string]struct{ command, alert string }{
		"gnutls": {gnutls12 + "CHACHA20-POLY1305" + resuming, "fatal alert has been received"},
		"gnutls without RFC 7627": {gnutls12 + "AES-256-GCM:%NO_SESSION_HASH" + resuming,
			"fatal alert has been received"},
		"java": {javaPipe + "TLSv1.2", "Received fatal alert: unexpected_message"},
	} {
		t.Run(name, func(t *testing.T) {
			r, caFile := newProgramRig(t, echoSessions{})
			p := startProgram(t, test.command, r.addr, caFile)
			p.open(t).write([]byte("^renegotiate^\n"))
			r.until("the client reports the alert", func() bool { return strings.Contains(p.messages(), test.alert) })
			resumed, refused := r.counts.shaken(true), r.server.TLSStats().RecordErrors["renegotiation"]
			if want := strings.Count(test.command, resuming); resumed != want || refused != 1 {
				t.Errorf("got %d resumptions and %d refused renegotiations, want %d and 1", resumed, refused, want)
			}
		})
	}
}

// TestTLS12_NSSResumes does not renegotiate, because tstclnt cannot be told to do so after its request.
func TestTLS12_NSSResumes(t *testing.T) {
	input := filepath.Join(t.TempDir(), "input")
	stream := demoRequest + string(masked(frame.Text, "hello")) + string(masked(frame.Close, "\x03\xe8"))
	if err := os.WriteFile(input, []byte(stream), 0o600); err != nil {
		t.Fatal(err)
	}
	r, caFile := newProgramRig(t, echoSessions{})
	command := strings.TrimSuffix(nss12, "-c ") + "-u -G -L 2 -A " + input // tstclnt crashes if -c is combined with -L
	output, _ := io.ReadAll(startProgram(t, command, r.addr, caFile))
	if resumed := r.counts.shaken(true); resumed != 1 || bytes.Count(output, []byte("\x81\x05hello")) != 2 {
		t.Errorf("got %d resumptions and %q, want one resumption and two echoes", resumed, output)
	}
	r.awaitPath(TLSPoll, 2)
}
