package config

import (
	"fmt"
	"net"
)

// LocalURL returns the URL at which a program on the node's machine reaches the admin listener
// with the given address.
func (a Admin) LocalURL(listener string) (string, error) {
	host, port, err := net.SplitHostPort(listener)
	if err != nil || port == "0" {
		return "", fmt.Errorf("admin.listen %q: must have the form host:port and specify the port that the node listens on", listener)
	}
	if isAnyHost(host) {
		host = "127.0.0.1"
	}
	if a.TLSCertFile != "" {
		return "https://" + net.JoinHostPort(host, port), nil
	}
	return "http://" + net.JoinHostPort(host, port), nil
}
