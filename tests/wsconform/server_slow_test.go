//go:build slow

package wsconform_test

import (
	"net"

	"hawser/tests/wsconform"
)

// offer implements wsconform.Offer.
func (s *echoServer) offer(extensions string) (net.Conn, string, error) {
	conn, err := net.Dial("tcp", s.listener.Addr().String())
	if err != nil {
		return nil, "", err
	}
	return wsconform.HandshakeOffer(conn, "/", extensions)
}
