package adminclient_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/cluster/admin/adminclient"
)

func TestPlainHTTPToTLSPort(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	c, err := adminclient.New(adminclient.Config{URLs: []string{"http://" + server.Listener.Addr().String()}, HTTP: server.Client()})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Cluster(t.Context()); err == nil || !strings.Contains(err.Error(), "this port uses TLS") {
		t.Errorf("got %v, want advice to use https://", err)
	}
}
