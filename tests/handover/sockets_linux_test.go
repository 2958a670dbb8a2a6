//go:build slow

package handover

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/frame"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestIncompleteIO upgrades a node twice while its sockets are in the middle of reading and writing.
func TestIncompleteIO(t *testing.T) {
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const limits = "edge: {outbox_bytes: 16MiB, rate_bytes: 0, rate_messages: 0, connect_timeout: " +
				"1m, header_timeout: 1m, compression: %v}\n"
			n := startNode(t, secure, harness.Setup{Config: baseConfig + fmt.Sprintf(limits, "on"), Args: slowPings()})
			ping := wsclient.Masked(frame.Text, harness.PingCommand)

			halfFrame := n.connect(t)
			must(t, halfFrame.Write(ping[:9]))

			halfRecord := n.connect(t)
			halfRecord.Wire.Hold = true
			must(t, halfRecord.Write(ping))

			fragmented := n.connect(t)
			first := wsclient.Masked(frame.Text, harness.PingCommand[:5])
			last := wsclient.Masked(frame.Continuation, harness.PingCommand[5:])
			first[0] &^= 0x80 // clear the FIN bit
			must(t, fragmented.Write(append(first, last[:1]...)))

			notConnected := n.open(t, "")

			compressed := n.open(t, "Sec-WebSocket-Extensions: permessage-deflate\r\n")
			compressed.MustCall(t, `"connect":{}`)

			const publications = 40
			slow := fillSocket(t, n, publications)
			carried, closed := 6, 0

			var halfRequest, oldTLS *harness.PlainClient
			request := wsclient.Handshake(n.Edge, "")
			if secure {
				oldTLS = n.dial(t, tls12(cbcSuite))
				must(t, oldTLS.FinishHandshake(request))
				oldTLS.MustCall(t, `"connect":{}`)
				closed++
			} else {
				halfRequest = n.dial(t, nil)
				_, err := io.WriteString(halfRequest.Conn, request[:40])
				must(t, err)
			}
			testkit.Eventually(t, "the publisher has left", func() bool {
				return n.Metric("hawser_actors_connections") == float64(carried+closed)
			})

			n.upgrade(carried, closed)
			n.Configure(baseConfig + fmt.Sprintf(limits, "off"))
			n.upgrade(carried, 0)

			must(t, halfFrame.Write(ping[9:]))
			halfFrame.WantPong(t, "half a frame")
			must(t, halfRecord.Wire.Release())
			halfRecord.WantPong(t, "half a write")
			must(t, fragmented.Write(last[1:]))
			fragmented.WantPong(t, "a fragmented message")
			notConnected.MustCall(t, `"connect":{}`)
			must(t, compressed.Write(compressedPing()))
			compressed.WantPong(t, "a compressed message after compression was turned off")
			wantLarge(t, slow, publications)
			if secure {
				r, err := oldTLS.Next()
				if err != nil || r.Disconnect == nil || r.Disconnect.Code != int(cause.Shutdown) ||
					!r.Disconnect.Reconnect {
					t.Errorf("the client with a CBC suite received %s, %v; want advice to reconnect", r.Text, err)
				}
			} else {
				must(t, halfRequest.FinishHandshake(request[40:]))
				halfRequest.MustCall(t, `"connect":{}`)
			}
			n.connect(t).Ping(t, "a new client")
		})
	}
}

// cbcSuite is a cipher suite whose connections cannot be carried.
const cbcSuite = tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA

func tls12(suite uint16) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite}}
}

// TestTLS12 carries an event stream, a client in the middle of a record and a client with a full socket
// through two upgrades, with a rollback between them.
func TestTLS12(t *testing.T) {
	t.Parallel()
	for _, suite := range []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	} {
		t.Run(tls.CipherSuiteName(suite), func(t *testing.T) {
			t.Parallel()
			const limits = "edge: {outbox_bytes: 16MiB, rate_bytes: 0, rate_messages: 0}\n"
			n := startNode(t, true, harness.Setup{Args: slowPings(), Config: baseConfig + limits,
				Errors: []string{"upgrade rolled back; the old binary serves with its previous configuration"}})
			n.tls = tls12(suite)
			stream := n.follow("1.1", "channel=room.1", n.tls).wantOpen(`"subscribed"`)
			halfRecord := n.connect(t)
			halfRecord.Wire.Hold = true
			must(t, halfRecord.Write(wsclient.Masked(frame.Text, harness.PingCommand)))
			const publications = 40
			slow := fillSocket(t, n, publications)
			n.awaitKinds("carriable", map[string]float64{"event_stream": 1, "websocket": 2})

			n.upgrade(3, 0)
			// Passes the check, but cannot start.
			n.Configure(baseConfig + limits + fmt.Sprintf("admin: {audit_file: '%s'}", t.TempDir()))
			if report, stderr, _ := n.tryUpgrade(); report.State != api.UpgradeRolledBack || report.Carried != 3 {
				t.Fatalf("got %+v, %s; want a rollback with 3 connections", report, stderr)
			}
			n.Configure(baseConfig + limits)
			n.upgrade(3, 0)
			must(t, halfRecord.Wire.Release())
			halfRecord.WantPong(t, "half a write")
			wantLarge(t, slow, publications)
			slow.MustCall(t, `"publish":{"channel":"room.1","data":1}`)
			stream.want(`"publication"`)
		})
	}
}

func largeData(i int) string { return strconv.Quote(strconv.Itoa(i) + strings.Repeat("x", 30_000)) }

// fillSocket returns a client that has not read the given number of large publications. Most of them
// are in the node's outbox, and the first of those is partly written.
func fillSocket(t *testing.T, n *node, publications int) *harness.PlainClient {
	t.Helper()
	slow, publisher := n.connect(t), n.connect(t)
	defer publisher.Wire.Close()
	must(t, slow.Wire.Conn.(*net.TCPConn).SetReadBuffer(64<<10))
	slow.MustCall(t, `"subscribe":{"channel":"fire.large"}`)
	for i := range publications {
		publisher.MustCall(t, `"publish":{"channel":"fire.large","data":%s}`, largeData(i))
	}
	testkit.Eventually(t, "the node has queued the publications", func() bool {
		return n.Metric("hawser_actors_stuck_bytes") > float64(publications*len(largeData(0))/2)
	})
	return slow
}

// wantLarge reads the publications of fillSocket.
func wantLarge(t *testing.T, slow *harness.PlainClient, publications int) {
	t.Helper()
	for i := range publications {
		r, err := slow.Next()
		must(t, err)
		if r.Publication == nil || string(r.Publication.Data) != largeData(i) {
			t.Fatalf("the slow client received %.80s, want publication %d", r.Text, i)
		}
	}
	slow.Ping(t, "the slow client")
}

// compressedPing returns a masked frame with a compressed ping command.
func compressedPing() []byte {
	unmasked := message.CompressedFrame(frame.Text, []byte(harness.PingCommand+strings.Repeat(" ", 200)))
	head, _ := frame.Next(unmasked)
	b := wsclient.Masked(frame.Text, string(unmasked[head.Offset:]))
	b[0] |= 0x40 // set the RSV1 bit
	return b
}
