package tcp

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

// TestLendReads_BlockingMode verifies that reads honor their deadline even if the socket is
// in blocking mode. Calling os.File.Fd on a duplicate descriptor can put the socket in that
// mode.
func TestLendReads_BlockingMode(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	file, err := nc.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	file.Fd()
	if _, err := client.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	var got []byte
	err = ReadLoop(nc, func(b []byte) error {
		got = append(got, b...)
		return nc.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	})
	if !errors.Is(err, os.ErrDeadlineExceeded) || string(got) != "hello" {
		t.Errorf("got %q, %v, want hello and the deadline", got, err)
	}
}
