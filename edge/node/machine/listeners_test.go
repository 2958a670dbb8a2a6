package machine

import (
	"net"
	"strings"
	"syscall"
	"testing"
)

func TestListenNamesKeyAndAddress(t *testing.T) {
	first, err := listen(new(net.ListenConfig), "edge.listen", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	address := first.Addr().String()
	_, err = listen(new(net.ListenConfig), "admin.listen", address)
	if err == nil || !strings.Contains(err.Error(), "admin.listen "+address+": address already in use") {
		t.Errorf("port taken: got %v", err)
	}
	denied := &net.ListenConfig{Control: func(string, string, syscall.RawConn) error { return syscall.EACCES }}
	if _, err := listen(denied, "edge.listen", "127.0.0.1:443"); err == nil || !strings.Contains(err.Error(), "CAP_NET_BIND_SERVICE") {
		t.Errorf("privileged port: got %v", err)
	}
	if _, err := listen(new(net.ListenConfig), "edge.listen", "192.0.2.1:0"); err == nil || !strings.HasPrefix(err.Error(), "edge.listen 192.0.2.1:0: ") {
		t.Errorf("not our address: got %v", err)
	}
}
