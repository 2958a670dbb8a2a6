package subscriber

import (
	"bufio"
	"net"
	"net/http"
	"strings"

	"hawser/proto/codec"
)

// streamClient reads server-sent events and resumes with Last-Event-ID, as a browser does.
type streamClient struct {
	client *Client
	lastID string
}

// serve reads one event stream from conn until the stream ends.
func (c *streamClient) serve(conn net.Conn) {
	// A node on loopback accepts an anonymous event stream only under a local host name.
	request, err := http.NewRequest(http.MethodGet,
		"http://localhost/ws/"+c.client.Tenant+"?channel="+c.client.Channel, nil)
	if err != nil {
		return
	}
	request.Header.Set("Accept", "text/event-stream")
	if token := c.client.Token(); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if c.lastID != "" {
		request.Header.Set("Last-Event-ID", c.lastID)
	}
	if request.Write(conn) != nil {
		return
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil || response.StatusCode != http.StatusOK {
		return // the caller closes conn, which also releases the body
	}
	fields := map[string]string{}
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if name, value, _ := strings.Cut(lines.Text(), ":"); lines.Text() != "" {
			fields[name] = strings.TrimPrefix(value, " ")
			continue
		}
		c.handle(fields)
		clear(fields)
	}
}

// handle processes one complete event.
func (c *streamClient) handle(fields map[string]string) {
	if id, ok := fields["id"]; ok {
		c.lastID = id
	}
	switch fields["event"] {
	case "gap":
		c.client.Account.Gap()
	case "", "message":
		all, _ := codec.DecodeServer(codec.JSON, []byte(fields["data"])) // a comment has no data
		for _, m := range all {
			switch {
			case m.GetConnected() != nil:
				c.client.connected(m.GetConnected().Node)
			case m.GetSubscribed() != nil:
				c.client.subscribed()
			case m.GetUnsubscribed() != nil:
				c.client.Account.Interrupted()
			case m.GetDegraded() != nil:
				c.client.Account.Degraded(m.GetDegraded().On)
			case m.GetDirect() != nil:
				c.client.Account.Received(m.GetDirect().Data)
			case m.GetPublication() != nil:
				p := m.GetPublication()
				c.client.handlePublication(p.Data, p.Event, p.Tags)
			}
		}
	}
}
